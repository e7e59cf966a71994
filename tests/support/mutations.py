"""Finds the small changes that can be made to a file of C or Python: a comparison is flipped, a
bound is off by one, or a condition or a statement is dropped. Whether the result compiles is for
the caller to find out."""
import ast
import dataclasses
import itertools
import re
import typing

OPPOSITES = {"==": "!=", "!=": "==", "<": ">=", ">=": "<", ">": "<=", "<=": ">"}
OFF_BY_ONE = {"<": "<=", "<=": "<", ">": ">=", ">=": ">"}
PYTHON_OFF_BY_ONE = {ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt}
# The first group matches comments and directives, which are passed over.
C_TOKEN = re.compile(r"""(/\*.*?\*/|^\#(?:\\\n|[^\n])*)|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|"""
                     r"->|<<=?|>>=?|&&|\|\||[-+*/%&|^=!<>]=|\S", re.S | re.M)
C_OPERAND_ENDS = {",", ";", "?", ":", "=", "|=", "&=", "+=", "-=", "return", "||"}
C_DECLARATION = re.compile(r"(?!return\b|goto\b)\w+\s+\**\w")
C_KEYWORDS = {"if", "else", "for", "while", "do", "switch", "case", "default"}
# A correct program behaves the same without these.
C_CHECKS = {"QUO_REQUIRE", "QUO_INVARIANT", "QUO_PROBE"}
DEPTHS = {"(": 1, "[": 1, "{": 1, ")": -1, "]": -1, "}": -1}

Span = tuple[int, int, str]  # The characters from one offset up to another, and their replacement.


@dataclasses.dataclass(frozen=True)
class Mutation:
    path: str
    source: str
    start: int
    end: int
    new: str

    @property
    def line(self) -> int:
        return self.source.count("\n", 0, self.start) + 1

    def apply(self) -> str:
        """Lines of C keep their numbers, which assertions compile into the object."""
        breaks = self.source.count("\n", self.start, self.end) if self.path.endswith(".c") else 0
        return self.source[:self.start] + self.new + "\n" * breaks + self.source[self.end:]

    def __str__(self) -> str:
        column = self.start - self.source.rfind("\n", 0, self.start)
        old = " ".join(self.source[self.start:self.end].split())
        return f"{self.path}:{self.line}:{column}: `{old}` becomes `{self.new}`"


def walk(words: list[str], at: int, step: int, ends: typing.Container[str]) -> int:
    """Returns the last index before one of `ends`, or before the brackets around `at` close."""
    depth = 0
    while depth > 0 or (words[at + step] not in ends
                        and DEPTHS.get(words[at + step], 0) != -step):
        at += step
        depth += step * DEPTHS.get(words[at], 0)
    return at


def is_operand(word: str) -> bool:
    """Whether a sign after this word is an operator."""
    return word != "return" and re.fullmatch(r"\w+|[])]", word) is not None


def c_spans(source: str) -> typing.Iterator[Span]:
    tokens = [token for token in C_TOKEN.finditer(source) if not token[1]]
    words = [token[0] for token in tokens]
    checked_until = -1
    for at, word in enumerate(words):
        start, found = tokens[at].start(), []
        if word in C_CHECKS:
            checked_until = walk(words, at + 1, 1, ())
        if at <= checked_until:
            continue
        if word in OPPOSITES:
            found = [(at, at, table[word]) for table in (OPPOSITES, OFF_BY_ONE) if word in table]
        elif word in ("1", "1u") and words[at - 1] in ("+", "-") and is_operand(words[at - 2]):
            found = [(at, at, "0")]
        elif word in ("&&", "||"):
            ends, neutral = C_OPERAND_ENDS | {word}, "1" if word == "&&" else "0"
            found = [(walk(words, at, -1, ends), at - 1, neutral),
                     (at + 1, walk(words, at, 1, ends), neutral)]
        elif word == "if":
            found = [(at + 2, walk(words, at + 1, 1, ()), "1")]
        elif (words[at - 1] in (";", "{", "}", ")", ":", "else") and word not in C_KEYWORDS
              and re.search(r"\n +\Z", source[tokens[at - 1].end():start])
              and re.match(r"[\w*(]", word) and not C_DECLARATION.match(source, start)):
            last = walk(words, at - 1, 1, (";",)) + 1
            found = [(at, last, "{}")] if words[last] == ";" else []
        for first, last, new in found:  # A named mutant has its test already.
            if not re.fullmatch(r"!?QUO_MUTANT\(\w+\)", "".join(words[first:last + 1])):
                yield tokens[first].start(), tokens[last].end(), new


def is_droppable(node: ast.AST) -> bool:
    """A name that is never set, or a result that is missing, would be too easy to notice."""
    if isinstance(node, ast.Assign):
        return isinstance(node.targets[0], (ast.Attribute, ast.Subscript))
    if isinstance(node, ast.Expr):
        return not isinstance(node.value, ast.Constant)
    if isinstance(node, ast.Return):
        return node.value is None
    return isinstance(node, (ast.AugAssign, ast.Raise, ast.Break, ast.Continue, ast.Delete))


def python_spans(source: str) -> typing.Iterator[Span]:
    lines = source.split("\n")
    starts = [0, *itertools.accumulate(len(line) + 1 for line in lines)]

    def offset(line: int, column: int) -> int:  # The module ast counts columns in bytes.
        return starts[line - 1] + len(lines[line - 1].encode()[:column].decode())

    def span(node: typing.Any, new: str) -> Span:
        return (offset(node.lineno, node.col_offset),
                offset(node.end_lineno, node.end_col_offset), new)

    nodes: list[ast.AST] = [ast.parse(source)]
    for node in nodes:
        if not isinstance(node, ast.JoinedStr):  # Offsets inside it are not reliable.
            nodes += ast.iter_child_nodes(node)
        if isinstance(node, ast.Compare):
            yield span(node, f"(not {ast.unparse(node)})")
            if other := PYTHON_OFF_BY_ONE.get(type(node.ops[-1])):
                yield span(node, ast.unparse(
                    ast.Compare(node.left, [*node.ops[:-1], other()], node.comparators)))
        elif (isinstance(node, ast.BinOp) and isinstance(node.op, (ast.Add, ast.Sub))
              and isinstance(node.right, ast.Constant) and node.right.value == 1):
            yield span(node.right, "0")
        elif isinstance(node, ast.BoolOp):
            yield from (span(value, str(isinstance(node.op, ast.And))) for value in node.values)
        elif isinstance(node, ast.If):
            yield span(node.test, "True")
        elif is_droppable(node):
            yield span(node, "pass")


def find_mutations(path: str, source: str) -> list[Mutation]:
    spans = c_spans(source) if path.endswith(".c") else python_spans(source)
    return [Mutation(path, source, *span) for span in sorted(set(spans))]
