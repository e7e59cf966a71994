#!/usr/bin/env python3
"""Runs one check, or all of them, over the tree: lint.py [CHECK...] [--root DIR] [--build DIR]
[--deep].

A check is a module with check(tree) that returns findings, each "path:line: what is wrong".
Exit status: 0 clean, 1 findings, 2 the check itself could not run, 77 it does not apply here: it
judges new files and no history tells which they are, or its tool is of another release.
"""
import argparse
import pathlib
import sys

sys.dont_write_bytecode = True

import banned
import citations
import deflists
import events
import formatting
import harness
import headers
import javascript_style
import layers
import libraries
import links
import pages
import promises
import python_style
import reference
import remedies
import scripts
import shape
import symbols
import table_rows
import text
import tidy
import unlinted
from tree import CannotRun, DoesNotApply, Tree

CHECKS = {
    "layers": layers.check,
    "libraries": libraries.check,
    "symbols": symbols.check,
    "banned": banned.check,
    "shape": shape.check,
    "text": text.check,
    "headers": headers.check,
    "format": formatting.check,
    "deflists": deflists.check,
    "remedies": remedies.check,
    "scripts": scripts.check,
    "links": links.check,
    "events": events.check,
    "citations": citations.check,
    "pages": pages.check,
    "promises": promises.check,
    "reference": reference.check,
    "python": python_style.check,
    "javascript": javascript_style.check,
    "harness": harness.check,
    "table_rows": table_rows.check,
    "unlinted": unlinted.check,
    "tidy": tidy.check,
}


def main():
    here = pathlib.Path(__file__).resolve()
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("checks", nargs="*", metavar="CHECK", help=", ".join(CHECKS))
    parser.add_argument("--root", type=pathlib.Path, default=here.parents[2])
    parser.add_argument("--build", type=pathlib.Path, help="build directory, for `symbols`")
    parser.add_argument("--deep", action="store_true",
                        help="`tidy` analyses as far as it can, which takes some ten minutes")
    args = parser.parse_args()
    unknown = [name for name in args.checks if name not in CHECKS]
    if unknown:
        parser.error(f"no such check: {', '.join(unknown)}")
    tree = Tree(args.root, args.build, args.deep)
    status = 0
    skipped = False
    for name in args.checks or CHECKS:
        try:
            findings = CHECKS[name](tree)
        except DoesNotApply as reason:
            print(f"{name}: skipped: {reason}")
            skipped = True
            continue
        except CannotRun as reason:
            print(f"{name}: cannot run: {reason}")
            status = 2
            continue
        for finding in findings:
            print(f"{name}: {finding}")
        if findings:
            status = max(status, 1)
    return status or (77 if skipped else 0)


if __name__ == "__main__":
    sys.exit(main())
