"""Each promise in the manual names, in a comment, a test that the gate runs. If it names a mutant
too, a unit test must plant that one itself, and the simulator must have a stored seed for it."""
import re

from tree import Tree, line_of

PAGE = "api/docs/guarantees.md"
SECTION = re.compile(r"^## Promises\n.*?(?=^## |\Z)", re.MULTILINE | re.DOTALL)
PROMISE = re.compile(r"^- .*(?:\n  .*)*", re.MULTILINE)
EVIDENCE = re.compile(r"<!--([a-z_]+(?:\.\w+)+)(?:,\s+([A-Z_]+))?-->\Z")


def check(tree: Tree) -> list[str]:
    text = _read(tree, PAGE)
    section = SECTION.search(text)
    if not section:
        return [f"{PAGE}:1: there is no section Promises"]
    findings = []
    for promise in PROMISE.finditer(text, *section.span()):
        place = f"{PAGE}:{line_of(text, promise.start())}"
        evidence = EVIDENCE.search(promise[0])
        if not evidence:
            findings.append(f"{place}: end the promise with <!--test--> or <!--test, MUTANT-->")
        elif not _is_in_gate(tree, evidence[1]):
            findings.append(f"{place}: the gate has no test {evidence[1]}")
        elif evidence[2] and not _knows_mutant(tree, evidence[1], evidence[2]):
            findings.append(f"{place}: nothing shows that {evidence[1]} catches {evidence[2]}")
    return findings


def _is_in_gate(tree: Tree, test: str) -> bool:
    if test.startswith("sim."):
        labels = re.search(rf"quo_add_test\({re.escape(test)} ([^)]*)",
                           _read(tree, "tests/sim/CMakeLists.txt"))
    elif test.startswith("integration."):
        found = tree.root.glob(f"tests/integration/suites/*/test_{test.partition('.')[2]}.py")
        labels = re.search(r"(?m)^# labels: (.*)",
                           "".join(path.read_text(encoding="utf-8") for path in found))
    else:
        return bool(_source(tree, test))
    return labels is not None and "night" not in labels[1].split()


def _knows_mutant(tree: Tree, test: str, mutant: str) -> bool:
    if f"QUO_MUTANT_DEF({mutant}," not in _read(tree, "include/quorate/mutants.def"):
        return False
    if test.startswith("sim."):
        return mutant in _read(tree, "tests/sim/mutant_seeds.txt").split()
    return re.search(rf"\bQUO_MUTANT_{mutant}\b", _source(tree, test)) is not None


def _source(tree: Tree, test: str) -> str:
    *folders, name = test.split(".")
    return _read(tree, f"tests/{'/'.join(folders)}/test_{name}.c")


def _read(tree: Tree, path: str) -> str:
    return str(tree.text(path)) if (tree.root / path).exists() else ""
