"""Each public method of the libraries, and each command that moves data, has a row in the table of
tests/integration/crossings/, or a reason in WITHOUT_ROW there. A row counts if its call() uses the
method, or runs the command."""
import ast
import re
from typing import Any

from tree import Tree

CALLS, COMMANDS = (f"tests/integration/crossings/{name}.py" for name in ("calls", "commands"))
PYTHON, JAVASCRIPT = "api/clients/python/quorate/client.py", \
    "api/clients/javascript/modules/client.js"
COMMAND, DATA_TASKS = "deploy/quorate", ("read and write", "back up and copy")
METHOD = re.compile(r"^    (?:async )?\*?(?!constructor)(\w+)\(.*\{$", re.MULTILINE)
PYTHON_NAMES = {"with_lock": "lock"}


def check(tree: Tree) -> list[str]:
    methods = {node.name for kind in ast.parse(tree.text(PYTHON)).body
               if isinstance(kind, ast.ClassDef) and kind.name == "Quorate" for node in kind.body
               if isinstance(node, ast.FunctionDef) and not node.name.startswith("_")}
    for name in METHOD.findall(tree.text(JAVASCRIPT)):
        name = re.sub("[A-Z]", r"_\g<0>", name).lower()
        methods.add(PYTHON_NAMES.get(name, name))
    tasks = _constant(tree, COMMAND, "TASKS")
    commands = {name for task in DATA_TASKS for name in tasks[task].split()}
    return _check_rows(tree, CALLS, methods, r"\bq\.(\w+)\(") + \
        _check_rows(tree, COMMANDS, commands, r"\.run\('(\w+)'")


def _check_rows(tree: Tree, path: str, names: set[str], use: str) -> list[str]:
    used = {name for node in ast.walk(ast.parse(tree.text(path)))
            if isinstance(node, ast.FunctionDef) and node.name == "call"
            for name in re.findall(use, ast.unparse(node))}
    excused = {name for some, reason in _constant(tree, path, "WITHOUT_ROW").items() if reason
               for name in some.split()}
    return [f"{path}:1: {name} has no row: add one, or a reason in WITHOUT_ROW"
            for name in sorted(names - used - excused)] + \
        [f"{path}:1: {name} needs no reason: take it out of WITHOUT_ROW"
         for name in sorted(excused - (names - used))]


def _constant(tree: Tree, path: str, name: str) -> Any:
    return next(ast.literal_eval(node.value) for node in ast.parse(tree.text(path)).body
                if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == name)
