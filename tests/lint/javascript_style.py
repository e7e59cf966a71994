"""ESLint has nothing to say about new JavaScript, including the scripts in HTML pages. Neither has
TypeScript about the new JavaScript files outside tests/."""
import json
import os
import pathlib
import re
import subprocess

from new_files import new_files
from npm_tools import install
from tree import CannotRun, Tree

TOOLS = pathlib.Path(__file__).resolve().parent / "javascript"
PAGE = "proxy/http/pages/browser/"
TSC = ["tsc", "--noEmit", "--allowJs", "--checkJs", "--skipLibCheck", "--strict", "false",
       "--target", "es2026", "--lib", "es2026,dom"]


def files(tree: Tree) -> list[str]:
    return new_files(tree, (".js", ".mjs", ".cjs")) + [
        path for path in new_files(tree, (".html",))
        if re.search("<script.*</script>", tree.text(path), re.DOTALL)]


def check(tree: Tree) -> list[str]:
    paths, modules = files(tree), install(TOOLS) / "node_modules"

    def run(command: list[str], some: list[str]) -> str:
        if not some:
            return ""
        done = subprocess.run([str(modules / ".bin" / command[0]), *command[1:], *some],
                              cwd=tree.root, env={**os.environ, "NODE_PATH": str(modules)},
                              capture_output=True, text=True, check=False)
        if done.returncode and not done.stdout:
            raise CannotRun(f"{command[0]} failed: {done.stderr.strip()}")
        return done.stdout

    report = run(["eslint", "--format=json", f"--config={TOOLS}/eslint.config.cjs"], paths)
    findings = [f"{os.path.relpath(file['filePath'], tree.root)}:{one.get('line', 1)}: "
                f"{one['message']} [{one['ruleId']}]"
                for file in json.loads(report or "[]") for one in file["messages"]]
    sources = [path for path in paths if path.endswith("js") and not path.startswith("tests/")]
    # The page's files share one scope, and all others are modules.
    errors = run(TSC, [path for path in sources if path.startswith(PAGE)]) + run(
        [*TSC, "--module", "nodenext", "--typeRoots", f"{modules}/@types", "--types", "node"],
        [path for path in sources if not path.startswith(PAGE)])
    return findings + [re.sub(r"\((\d+),\d+\):", r":\1:", line) for line in errors.splitlines()]
