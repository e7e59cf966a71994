#!/usr/bin/env python3
# labels: integration plain
"""What `cmake --install` puts beside the programs: pages whose links lead somewhere."""
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from cluster import BIN, ROOT


class Pages(unittest.TestCase):
    def test_links_lead_somewhere(self):
        folder = pathlib.Path(tempfile.mkdtemp(prefix="quorate-"))
        self.addCleanup(shutil.rmtree, folder)
        subprocess.run(["cmake", "--install", BIN, "--component", "quorate", "--prefix", folder],
                       check=True, stdout=subprocess.DEVNULL)
        pages = folder / "share" / "doc" / "quorate"
        count = 0
        for page in pages.rglob("*.md"):
            source = (ROOT / page.relative_to(pages)).read_text()
            text = page.read_text()
            for target in re.findall(r"\]\(([^):#\s]+)(?:#[^)]*)?\)", text):
                self.assertTrue((page.parent / target).exists(), f"{page.name}: {target}")
                count += 1
            # Nothing else is changed.
            self.assertEqual(re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", text),
                             re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", source))
        self.assertGreater(count, 50)


if __name__ == "__main__":
    unittest.main()
