"""Renews deploy/docs/page.png, the picture in the README. It needs chromium, and the programs in
QUORATE_BIN. Run it in tests/integration: python3 -m manual.page_picture"""
import contextlib

from clients import browser
from cluster import ROOT
from manual.regions import RegionsTest, compare_levels


def main() -> None:
    RegionsTest.trip_ms = 200
    try:
        RegionsTest.setUpClass()
        with contextlib.closing(browser.Browser()) as tab:
            tab.call("Emulation.setScrollbarsHidden", hidden=True)
            print(compare_levels(tab, RegionsTest.start.port))
            tab.save(ROOT / "deploy/docs/page.png",
                     tab.run("$('trying').getBoundingClientRect().bottom + scrollY + 12"))
    finally:
        RegionsTest.doClassCleanups()


if __name__ == "__main__":
    main()
