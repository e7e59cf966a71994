"""One row of the benchmark, and what it is given to measure with."""
import dataclasses
import typing

from systems import write_requests


@dataclasses.dataclass
class Row:
    """`run(context)` measures once. `data`: (name, count, size) of what has to be there before.
    `once`: it is measured in the first round only. `place`: where it stands among the rows of all
    systems."""
    system: str
    name: str
    group: str
    run: typing.Callable
    data: tuple = ()
    once: bool = False
    place: int = 0

    @property
    def id(self) -> str:
        return f"{self.system}: {self.name}"


@dataclasses.dataclass
class Context:
    """What a row is given: `system` runs, `folder` is for files of requests."""
    system: typing.Any
    seconds: int
    folder: typing.Any

    def file(self, name: str, requests: typing.Callable) -> typing.Any:
        """A file of requests, made when it is first asked for."""
        path = self.folder / "".join(c if c.isalnum() else "-" for c in name)
        if not path.exists():
            write_requests(path, requests())
        return path
