"""What comments and documents cite is there: pages, their sections, rules of api/protocol/, and,
in documents, files by their path and functions (`name()`). Each mutant cites the rule that it
switches off, and the protocol's pages name no mutant: they say what goes wrong instead."""
import re

from links import HEADING, anchors_of
from scripts import all_scripts
from tree import line_of

PROTOCOL = "api/protocol/"
CITED_RULE = re.compile(r"(?<![\w)\]])\[([A-Z][0-9]{1,2})\](?!\()")
# With the sections, if they follow in quotes.
CITED_PAGE = re.compile(r"(?<![\w.])((?:api|proxy|storage-node|deploy|tests)/[\w/-]+\.md)"
                        r"(?:,((?:[\s*]*(?:and )?\"[^\"\n]+\",?)+))?")
RULE = re.compile(r"^(?:- |\| )\*\*([A-Z][0-9]{1,2})\*\*", re.MULTILINE)
CODE = {".c", ".h", ".def", ".py", ".md"}
SHIPPED = {".yaml", ".conf", ".service", ".postinst", ".html", ".js", ".mjs", ".txt"}
CITED_FILE = re.compile(
    r"`((?:include|api|proxy|storage-node|deploy|tests)/[\w./-]+\.(?:c|h|def|py))`")
# With the file, if that is named right before.
CITED_FUNCTION = re.compile("(?:" + CITED_FILE.pattern + r"[ |]*)?`(\w+)\(\)`")
MUTANTS = "include/quorate/mutants.def"
# With the place of its rule, if the entry has three arguments.
MUTANT = re.compile(r'^QUO_MUTANT_DEF\((\w+),\s*(?:"([^"]*)",)?', re.MULTILINE)


def check(tree):
    return _check_rules(tree) + _check_pages(tree) + _check_code(tree) + _check_mutants(tree)


def _check_mutants(tree):
    pages = {path: tree.text(path) for path in tree.files({".md"}, (PROTOCOL,))}
    places = set()
    for path, page in pages.items():
        name = path.removeprefix(PROTOCOL)
        places |= {name, *RULE.findall(page), *(f"{name}#{anchor}" for anchor in anchors_of(page))}
    text = tree.text(MUTANTS)
    findings = [f"{MUTANTS}:{line_of(text, match.start())}: {match[1]} cites no rule, page or "
                f'section of {PROTOCOL}; write "S4", "replica.md" or "replica.md#section"'
                for match in MUTANT.finditer(text) if match[2] not in places]
    names = {name for name, _ in MUTANT.findall(text)}
    for path, page in pages.items():
        findings += [f"{path}:{line_of(page, match.start())}: say what goes wrong without the "
                     f"rule, instead of naming the mutant {match[0]}"
                     for match in re.finditer(r"\b[A-Z_]+\b", page) if match[0] in names]
    return findings


def _check_code(tree):
    findings = []
    for path in tree.files({".md"}):
        text = tree.text(path)
        for match in CITED_FILE.finditer(text):
            if not (tree.root / match.group(1)).exists():
                findings.append(f"{path}:{line_of(text, match.start())}: there is no file "
                                f"{match.group(1)}")
        for match in CITED_FUNCTION.finditer(text):
            files = [match.group(1)] if match.group(1) else tree.sources()
            if not any(_defines(tree, file, match.group(2)) for file in files):
                findings.append(f"{path}:{line_of(text, match.start())}: {match.group(2)}() is not "
                                f"defined in {match.group(1) or 'the programs'}")
    return findings


def _defines(tree, path, function):
    """Whether the function begins there: its name is on a line that is not indented."""
    return (tree.root / path).exists() and re.search(
        rf"^(?=\S).*\b{function}\((?![^;{{]*;)", tree.code(path), re.MULTILINE) is not None


def _check_rules(tree):
    findings = []
    rules = set()
    for path in tree.files({".md"}, (PROTOCOL,)):
        for match in RULE.finditer(tree.text(path)):
            if match.group(1) in rules:
                findings.append(f"{path}:{line_of(tree.text(path), match.start())}: two rules have "
                                f"the name {match.group(1)}")
            rules.add(match.group(1))
    for path in _citing(tree, CODE):
        text = tree.text(path)
        findings += [f"{path}:{line_of(text, match.start())}: {PROTOCOL} has no rule {match[1]}"
                     for match in CITED_RULE.finditer(_comments(tree, path, text))
                     if match[1] not in rules]
    return findings


def _check_pages(tree):
    """Messages, settings and services name pages too, so this reads more than comments."""
    findings = []
    for path in sorted(set(_citing(tree, CODE | SHIPPED) + all_scripts(tree))):
        text = tree.text(path)
        for match in CITED_PAGE.finditer(text):
            place = f"{path}:{line_of(text, match.start())}"
            if not (tree.root / match[1]).exists():
                findings.append(f"{place}: there is no page {match[1]}; README.md lists the pages")
            elif path.endswith((".c", ".h", ".def")):
                findings += [f'{place}: {match[1]} has no section "{section}"'
                             for section in re.findall(r'"([^"]+)"', match[2] or "")
                             if section not in HEADING.findall(tree.text(match[1]))]
    return findings


def _citing(tree, suffixes):
    return [path for path in tree.files(suffixes) if not path.startswith("tests/lint/")]


def _comments(tree, path, text):
    """The text of a C file without its code: an index into an array is no citation."""
    if not path.endswith((".c", ".h", ".def")):
        return text
    code = tree.code(path)
    return "".join(" " if bare == char and not char.isspace() else char
                   for char, bare in zip(text, code))
