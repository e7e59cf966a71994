"""Finds the commands in the manual's pages, and types them into a shell."""
import re
import subprocess
from typing import Iterator

from cluster import PATIENCE, ROOT

DOCS = ROOT / "deploy" / "docs"
END = "--end-of-command--"


def text_of(page: str) -> str:
    """The guide's page of this name, followed by that of the reference. One may be missing."""
    paths = [path for folder in (DOCS, DOCS / "reference") for path in folder.glob(f"{page}.md")]
    assert paths, f"the manual has no page {page}.md"
    return "".join(path.read_text(encoding="utf-8") for path in paths)


def blocks_of(page, fence="sh"):
    return re.findall(rf"(?ms)^```{fence}\n(.*?)^```$", text_of(page))


def block(page, words, fence="sh"):
    """The one block of the page that has these words."""
    found, = (text for text in blocks_of(page, fence) if words in text)
    return found


def plain_configuration(balancer: str) -> str:
    """That of load-balancer.md, changed for plain HTTP as the page says, and with two proxies."""
    text = block("load-balancer", ":7443", balancer)
    for printed, plain in ((r" *#.*", ""), (r"(?m)^ *(proxy_)?ssl_.*\n", ""), (r" ssl[^;\n]*", ""),
                           (r"\s+server (three )?10.0.0.3:7443;?", ""), ("https:", "http:"),
                           (r"10.0.0.(\d):7443", r"10.0.0.1\1:8080"), (r"\b443\b", "80")):
        text = re.sub(printed, plain, text)
    return text


def inline(page, start):
    """The first command in the page's text that begins so."""
    return re.search(rf"`({re.escape(start)}[^`]*)`", text_of(page))[1]


def under(heading: str) -> str:
    """The first block for a shell under this heading of the guide."""
    page, = (text for path in DOCS.glob("*.md")
             if f"\n## {heading}\n" in (text := path.read_text(encoding="utf-8")))
    return re.findall(rf"(?ms)^## {heading}\n.*?^```sh\n(.*?)^```$", page)[0]


def commands_of(page: str) -> Iterator[tuple[str, list[int], str]]:
    """(heading, numbers of machines, command) of every block for a shell."""
    heading, where = "", ""
    for text, title, block in re.findall(r"(?ms)(.*?)(?:^#+ ([^\n]+)$|^```sh\n(.*?)^```$)", page):
        where = (re.findall(r"\*\*(each machine|node-\d)\*\*", text) or [where])[-1]
        if title:
            heading = title
        else:
            yield heading, [0, 1, 2] if where == "each machine" else [int(where[-1]) - 1], block


class Shell:
    """One bash in which commands are typed one after the other."""

    def __init__(self, quickstart):
        # The ports that the documents name, and those that are free here.
        self.ports = {"8080": quickstart.port, "8081": quickstart.port + 1,
                      "8443": quickstart.tls_port}
        home = quickstart.folder / "home"
        home.mkdir()
        # On a terminal curl shows no progress.
        (home / ".curlrc").write_text("silent\nshow-error\nnoproxy = *\n")
        self.process = subprocess.Popen(
            ["bash"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, cwd=quickstart.folder, env={**quickstart.environment, "HOME": str(home)})

    def close(self):
        self.process.stdin.close()
        self.process.wait(60 * PATIENCE)
        self.process.stdout.close()

    def run(self, command):
        for said, free in self.ports.items():
            command = command.replace(said, str(free))
        self.process.stdin.write(f"{command}\necho; echo {END}\n")
        self.process.stdin.flush()
        output = ""
        for line in self.process.stdout:
            if line == END + "\n":
                break
            output += line
        for said, free in self.ports.items():
            output = output.replace(str(free), said)
        # Our own echo began a new line; curl ends bodies without one.
        return output.replace("\r", "").rstrip("\n")
