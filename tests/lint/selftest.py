#!/usr/bin/env python3
"""Plants each kind of offence in a small tree and sees it found; the clean tree has no findings."""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

sys.dont_write_bytecode = True

import api_tables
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
import new_files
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
from tree import CannotRun, DoesNotApply, NoHistory, Tree

CMAKE = """
quo_layer(quo_base api)
quo_layer(quo_records api/shared/records DEPENDS quo_base)
quo_layer(quo_runtime api/shared/runtime DEPENDS quo_records
    PkgConfig::H2O)
quo_layer(quo_coordinator proxy/coordinator DEPENDS quo_records)
quo_layer(quo_change proxy/change DEPENDS quo_coordinator PkgConfig::YAJL)
quo_layer(quo_service proxy/service DEPENDS quo_change)
quo_layer(quo_seats proxy/seats DEPENDS quo_service quo_runtime)
quo_layer(quo_http proxy/http DEPENDS quo_service quo_runtime)
add_executable(quorate-proxy proxy/main.c)
target_link_libraries(quorate-proxy PRIVATE quo_http)
quo_layer(quo_replica storage-node/replica DEPENDS quo_records)
"""
# An `if` that decides nothing.
FLAWED = "int f(int a);\nint f(int a)\n{\n    if (a == 0);\n    return 1;\n}\n"
CLEAN = {
    "CMakeLists.txt": CMAKE,
    ".clang-format": "BasedOnStyle: LLVM\nIndentWidth: 4\nBreakBeforeBraces: Linux\n"
                     "AllowShortFunctionsOnASingleLine: None\n",
    "include/quorate/base.h": "#ifndef B\n#define B\n#include <stddef.h>\n"
                              "size_t quo_twice(size_t n);\n#endif\n",
    "include/quorate/version.h": "#ifndef V\n#define V\n#include \"quorate/base.h\"\n#endif\n",
    "include/quorate/env.h": "#ifndef E\n#define E\nstruct quo_env;\n#endif\n",
    "include/quorate/loop.h": "#ifndef L\n#define L\n#include \"quorate/env.h\"\n#endif\n",
    "include/quorate/mutants.def": 'QUO_MUTANT_DEF(NO_TWICE, "S1", "twice")\n',
    "include/quorate/status.def": 'QUO_STATUS(OK, 0, "done")\n',
    "api/twice.c": "/* strcpy( in a comment, sprintf( too */\n#include \"quorate/base.h\"\n\n"
                   "size_t quo_twice(size_t n)\n{\n    return n + n;\n}\n",
    "proxy/coordinator/plan.h": "#ifndef P\n#define P\n#include \"quorate/version.h\"\n#endif\n",
    "proxy/coordinator/plan.c": "#include \"proxy/coordinator/plan.h\"\n\nint quo_plan(void);\n\n"
                                "int quo_plan(void)\n{\n    return QUO_MUTANT(NO_TWICE) ? 1 : "
                                "QUO_OK;\n}\n",
    "proxy/change/patch.c": "#include \"proxy/coordinator/plan.h\"\n#include <stdlib.h>\n"
                            "#include <yajl/yajl_parse.h>\n",
    "proxy/seats/seats.c": "#include \"quorate/loop.h\"\n#include <sys/socket.h>\n",
    "proxy/service/service.c": "#include \"proxy/coordinator/plan.h\"\n#include \"quorate/env.h\"\n"
                               "#include <stdlib.h>\n",
    "proxy/http/server/server_h2o.c": "#include \"quorate/loop.h\"\n#include <h2o.h>\n",
}


class Planted(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.TemporaryDirectory()
        self.root = pathlib.Path(self.folder.name)
        for path, content in CLEAN.items():
            self.plant(path, content)

    def tearDown(self):
        self.folder.cleanup()

    def plant(self, path, content):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(content)

    def findings(self, module, build=None):
        try:
            return module.check(Tree(self.root, build))
        except NoHistory:
            raise
        except DoesNotApply as reason:
            self.skipTest(str(reason))

    def assert_clean(self, module):
        self.assertEqual(self.findings(module), [])

    def assert_found(self, module, path, content, part):
        self.plant(path, content)
        findings = self.findings(module)
        self.assertTrue(any(path in f and part in f for f in findings), findings)


class LayersTest(Planted):
    def test_clean(self):
        self.assert_clean(layers)

    def test_upward(self):
        self.assert_found(layers, "proxy/coordinator/up.c",
                          '#include "proxy/service/service.c"\n', "does not build on")

    def test_state_of_the_service(self):
        self.plant("proxy/service/state.h", "")
        self.assert_found(layers, "proxy/main.c", '#include "proxy/service/state.h"\n',
                          "the service's state")

    def test_runtime_in_pure(self):
        self.assert_found(layers, "storage-node/replica/up.c", '#include "quorate/loop.h"\n',
                          "does not build on")

    def test_port_in_pure(self):
        self.assert_found(layers, "proxy/coordinator/port.c", '#include "quorate/env.h"\n', "port")

    def test_header_upward(self):
        self.assert_found(layers, "include/quorate/base.h", '#include "quorate/version.h"\n',
                          "above")

    def test_header_without_owner(self):
        self.assert_found(layers, "include/quorate/new.h", '#include "quorate/base.h"\n',
                          "no owner")

    def test_programs_apart(self):
        self.plant("storage-node/replica/rules.h", "")
        self.assert_found(layers, "proxy/main.c", '#include "storage-node/replica/rules.h"\n',
                          "never include each other")

    def test_tests_in_program(self):
        self.plant("tests/support/fake.h", "")
        self.assert_found(layers, "proxy/main.c", '#include "tests/support/fake.h"\n', "tests")

    def test_io_in_pure(self):
        self.assert_found(layers, "api/shared/records/clock.c", "#include <time.h>\n", "time.h")

    def test_io_in_driver(self):
        self.assert_found(layers, "proxy/service/send.c", "#include <sys/socket.h>\n", "socket")

    def test_port_or_io_in_thinker(self):
        self.assert_found(layers, "proxy/change/port.c", '#include "quorate/env.h"\n', "port")
        self.assert_found(layers, "proxy/change/loop.c", '#include "quorate/loop.h"\n',
                          "does not build on")
        self.assert_found(layers, "proxy/change/file.c", "#include <unistd.h>\n", "unistd.h")

    def test_adapter_beside_adapter(self):
        self.plant("proxy/http/route.h", "")
        self.assert_found(layers, "proxy/seats/route.c", '#include "proxy/http/route.h"\n',
                          "does not build on")

    def test_adapter_from_below(self):
        self.plant("proxy/seats/seats.h", "")
        self.assert_found(layers, "proxy/service/seat.c", '#include "proxy/seats/seats.h"\n',
                          "does not build on")

    def test_folder_in_shared_header(self):
        self.assert_found(layers, "include/quorate/base.h",
                          '#include "proxy/coordinator/plan.h"\n', "below every folder")

    def test_relative(self):
        self.assert_found(layers, "proxy/coordinator/plan.c", '#include "plan.h"\n', "path from")


class LibrariesTest(Planted):
    def setUp(self):
        super().setUp()
        (self.root / "proxy/change").rename(self.root / "proxy/text")  # where yajl belongs

    def test_clean(self):
        self.assert_clean(libraries)

    def test_each(self):
        for header in ("h2o.h", "h2o/http2.h", "rocksdb/c.h", "yajl/yajl_parse.h", "libconfig.h",
                       "openssl/ssl.h"):
            with self.subTest(header):
                self.assert_found(libraries, "proxy/service/lib.c", f"#include <{header}>\n",
                                  header)


class SymbolsTest(Planted):
    def build(self, layer, source, name="object"):
        out = self.root / "build"
        out.mkdir(exist_ok=True)
        (out / f"{name}.c").write_text(source)
        subprocess.run(["cc", "-fPIC", "-c", f"{name}.c", "-o", f"{name}.c.o"], cwd=out, check=True)
        subprocess.run(["ar", "rcs", f"lib{layer}.a", f"{name}.c.o"], cwd=out, check=True)

    def build_all(self):
        for layer in ("quo_base", "quo_records", "quo_coordinator", "quo_replica", "quo_change",
                      "quo_service"):
            self.build(layer, f"int {layer}_one(void) {{ return 1; }}", layer)

    def found(self, part):
        findings = self.findings(symbols, self.root / "build")
        return any(part in f for f in findings)

    def test_clean(self):
        self.build_all()
        self.build("quo_coordinator", "int quo_records_one(void); int quo_two(void)"
                                      "{ return quo_records_one(); }")
        self.assertEqual(self.findings(symbols, self.root / "build"), [])

    def test_each(self):
        for call in ("malloc(1)", "time(0)", "rand()", "read(0, 0, 0)", "printf(\"\")"):
            with self.subTest(call):
                self.build_all()
                self.build("quo_replica", "#include <stdio.h>\n#include <stdlib.h>\n"
                           "#include <time.h>\n#include <unistd.h>\n"
                           f"long quo_bad(void) {{ return (long){call}; }}")
                self.assertTrue(self.found("libquo_replica.a:object.c.o"))

    def test_driver_may_allocate_but_not_write(self):
        self.build_all()
        self.build("quo_service", "#include <stdlib.h>\nvoid *quo_a(void) { return malloc(1); }")
        self.assertFalse(self.found("malloc"))
        self.build("quo_service", "#include <unistd.h>\nlong quo_a(void) "
                                  "{ return write(1, 0, 0); }")
        self.assertTrue(self.found("write"))

    def test_thinker_may_allocate_and_parse_but_not_write(self):
        self.build_all()
        self.build("quo_change", "#include <stdlib.h>\nvoid yajl_free(void *);\n"
                                 "void quo_a(void) { yajl_free(malloc(1)); }")
        self.assertEqual(self.findings(symbols, self.root / "build"), [])
        self.build("quo_change", "#include <unistd.h>\nlong quo_a(void) { return write(1, 0, 0); }")
        self.assertTrue(self.found("write"))
        self.build("quo_coordinator", "void yajl_free(void *); void quo_a(void) { yajl_free(0); }")
        self.assertTrue(self.found("libquo_coordinator.a:object.c.o: needs yajl_free"))

    def test_upward_call(self):
        self.build_all()
        self.build("quo_records", "int quo_service_one(void); int quo_up(void)"
                                  "{ return quo_service_one(); }")
        self.assertTrue(self.found("needs quo_service_one"))

    def test_one_name_in_two_libraries(self):
        self.build_all()
        self.build("quo_http", "int quo_replica_one(void) { return 2; }")
        self.assertTrue(self.found("quo_replica_one is also defined in"))

    def test_missing_library_is_not_clean(self):
        with self.assertRaises(CannotRun):
            self.findings(symbols, self.root / "build")


class BannedTest(Planted):
    def test_clean(self):
        self.assert_clean(banned)

    def test_calls(self):
        for call in list(banned.EVERYWHERE) + list(banned.PROGRAMS):
            with self.subTest(call):
                self.assert_found(banned, "proxy/main.c",
                                  f"int main(void)\n{{\n    {call}(0);\n}}\n", f"{call}()")

    def test_fields_are_not_calls(self):
        self.plant("proxy/main.c", "void f(void)\n{\n    env->time(1);\n    my_time(2);\n}\n")
        self.assert_clean(banned)

    def test_assert(self):
        self.assert_found(banned, "api/twice.c", "#include <assert.h>\n", "assert.h")
        self.plant("api/twice.c", "")
        self.plant("tests/unit/api/test_a.c", "#include <assert.h>\n")
        self.assert_clean(banned)


class ShapeTest(Planted):
    def test_clean(self):
        self.assert_clean(shape)

    def test_function(self):
        body = "    n++;\n" * 68
        self.plant("proxy/main.c", f"void f(int n)\n{{\n{body}}}\n")
        self.assert_clean(shape)
        self.assert_found(shape, "proxy/main.c", f"void f(int n)\n{{\n{body}    n++;\n}}\n",
                          "71 lines")

    def test_columns(self):
        self.plant("proxy/main.c", "/*" + "x" * 98 + "\n*/\n")
        self.assert_clean(shape)
        self.assert_found(shape, "proxy/main.c", "/*" + "x" * 99 + "\n*/\n", "101 columns")

    def test_folder(self):
        for number in range(shape.FILES_MAX):
            self.plant(f"proxy/seats/part{number}.h", "")
        self.assertTrue(any("proxy/seats" in f for f in self.findings(shape)))

    def test_folder_of_tests(self):
        for number in range(shape.FILES_MAX):
            self.plant(f"tests/many/test_{number}.py", "")
        self.assert_clean(shape)
        self.plant("tests/many/test_more.c", "")
        self.assertTrue(any("tests/many" in f for f in self.findings(shape)))


class TextTest(Planted):
    def test_clean(self):
        self.assert_clean(text)

    def test_notes(self):
        for note in ("TO" "DO", "FIX" "ME", "XX" "X"):
            with self.subTest(note):
                self.assert_found(text, "proxy/main.c", f"/* {note}: later */\n", "note to self")

    def test_blanks(self):
        self.assert_found(text, "README.md", "text \n", "trailing")
        self.assert_found(text, "proxy/main.c", "\tint n;\n", "tab")

    def test_end(self):
        self.assert_found(text, "proxy/main.c", "int n;", "newline")
        self.assert_found(text, "proxy/main.c", "int n;\n\n", "newline")


class HeadersTest(Planted):
    def test_clean(self):
        self.assert_clean(headers)

    def test_missing_include(self):
        self.assert_found(headers, "api/lone.h", "#ifndef H\n#define H\nsize_t quo_n(void);\n"
                                                 "#endif\n", "size_t")


class FormatTest(Planted):
    def test_clean(self):
        self.plant("proxy/service/service.c", "#include <stdlib.h>\n")
        self.plant("proxy/http/server/server_h2o.c", "#include <stdlib.h>\n")
        self.assert_clean(formatting)

    def test_found(self):
        self.assert_found(formatting, "proxy/main.c", "int main ( void ) { return 0 ; }\n",
                          "clang-format-22 -i")


class ScriptsTest(Planted):
    def test_clean(self):
        self.plant("deploy/go", '#!/usr/bin/env bash\necho "$1"\n')
        self.assert_clean(scripts)

    def test_found(self):
        self.assert_found(scripts, "deploy/go", "#!/usr/bin/env bash\nrm $1\n", "SC2086")
        self.assert_found(scripts, "deploy/a.postrm", "#!/bin/sh\nrm $1\n", "SC2086")
        self.assert_found(scripts, "deploy/a.bash", "rm $1\n", "SC2086")

    def test_text_rules_apply(self):
        self.assert_found(text, "deploy/go", "#!/usr/bin/env bash\necho \n", "trailing")
        self.assert_found(shape, "deploy/go", f"#!/bin/sh\necho {'x' * 100}\n", "columns")


class DefListsTest(Planted):
    def test_clean(self):
        self.assert_clean(deflists)

    def test_unused(self):
        self.assert_found(deflists, "include/quorate/mutants.def",
                          'QUO_MUTANT_DEF(NO_TWICE, "")\nQUO_MUTANT_DEF(DEAD, "")\n', "DEAD")
        self.assert_found(deflists, "include/quorate/status.def",
                          'QUO_STATUS(OK, 0, "")\nQUO_STATUS(LOST, 1, "")\n', "LOST")
        self.assert_found(deflists, "include/quorate/probes.def", 'QUO_PROBE_DEF(RARE, "")\n',
                          "RARE")
        self.assert_found(deflists, "include/quorate/messages.def", "QUO_MESSAGE(PING, ping, 1)\n",
                          "PING")

    def test_only_in_comment(self):
        self.plant("include/quorate/probes.def", 'QUO_PROBE_DEF(RARE, "")\n')
        self.assert_found(deflists, "include/quorate/probes.def", 'QUO_PROBE_DEF(RARE, "")\n',
                          "RARE")
        self.plant("api/twice.c", "/* QUO_PROBE(RARE) */\n")
        self.assertTrue(self.findings(deflists))
        self.plant("api/twice.c", "void quo_f(void)\n{\n    QUO_PROBE(RARE);\n}\n")
        self.assert_clean(deflists)

    def test_unread(self):
        self.assert_found(deflists, "proxy/http/routes.def", "QUO_ROUTE(GET)\n", "nobody includes")


class RemediesTest(Planted):
    def test_found(self):
        line = 'void quo_f(void)\n{\n    quo_log(QUO_LOG_%s, "disk.full", "file=%%s%s", name);\n}\n'
        self.assert_found(remedies, "api/full.c", line % ("WARN", ""), "disk.full")
        self.plant("api/full.c", line % ("WARN", ' do=\\"make room\\"'))
        self.assert_clean(remedies)
        self.plant("api/full.c", line % ("INFO", ""))
        self.assert_clean(remedies)


class LinksTest(Planted):
    def test_clean(self):
        self.plant("api/README.md", "# The API, *now*\n\n## A `key`'s end\n\n## Same\n## Same\n")
        self.plant("README.md", "# Q\n[a](api/README.md#a-keys-end) [`b`](api/README.md#same-1)\n"
                                "[c](#q) ![d](api/) [e](https://example.org/x) `[f](gone.md)`\n"
                                "[g](api/README.md#the-api-now)\n```\n# no heading\n[h](i)\n```\n")
        self.assert_clean(links)

    def test_found(self):
        self.assert_found(links, "README.md", "# Q\n[a](gone.md)\n", "README.md:2")
        self.assert_found(links, "api/README.md", "[a](README.md#gone)\n", "no heading")
        self.assert_found(links, "README.md", "# Q\n```\n# R\n```\n[a](#r)\n", "README.md:5")
        self.assert_found(links, "README.md", "[a](../README.md)\n", "no file")


class CitationsTest(Planted):
    def setUp(self):
        super().setUp()
        self.plant("api/protocol/p.md", "# P\n## When and why\n- **S1** first\n| **T4** | trap |\n")

    def test_clean(self):
        self.plant("api/cite.c", '/* [S1], [T4]; api/protocol/p.md, "When and why" */\n'
                                 "int a = b[Z9];\n")
        self.assert_clean(citations)

    def test_found(self):
        self.assert_found(citations, "api/cite.c", "/* as it must be [S2] */\n", "no rule S2")
        self.assert_found(citations, "api/cite.c", '/* api/protocol/p.md, "P",\n * "Why" */\n',
                          'no section "Why"')
        self.assert_found(citations, "deploy/a.conf", "# see deploy/gone.md\n", "no page")
        self.assert_found(citations, "api/protocol/q.md", "- **S1** again\n", "two rules")

    def test_mutants(self):
        path = "include/quorate/mutants.def"
        self.plant(path, 'QUO_MUTANT_DEF(NO_TWICE, "S1", "")\nQUO_MUTANT_DEF(B, "p.md",\n "")\n'
                         'QUO_MUTANT_DEF(C, "p.md#when-and-why", "")\n')
        self.assert_clean(citations)
        self.assert_found(citations, "api/protocol/q.md", "(`NO_TWICE`)\n", "naming the mutant")
        for place in ("", '"S2", ', '"gone.md", ', '"p.md#why", '):
            self.assert_found(citations, path, f'QUO_MUTANT_DEF(LOST, {place}"S1")\n',
                              "LOST cites no rule")

    def test_code(self):
        self.plant("README.md", "`api/twice.c` | `quo_twice()` | calls `quo_plan()`\n")
        self.assert_clean(citations)
        self.assert_found(citations, "README.md", "`api/gone.c`\n", "no file api/gone.c")
        self.assert_found(citations, "README.md", "`quo_gone()`\n", "not defined in the programs")
        self.assert_found(citations, "README.md", "`api/twice.c` `quo_plan()`\n",
                          "not defined in api/twice.c")


class PagesTest(Planted):
    def setUp(self):
        super().setUp()
        self.plant("api/docs/README.md", "# Q\n\nSee [keys](keys.md#kinds).\n")
        self.plant("api/docs/keys.md", "# Keys\n\n" + "word " * 2998)

    def test_clean(self):
        self.assert_clean(pages)

    def test_found(self):
        self.assert_found(pages, "api/docs/sets.md", "# Sets\n\nText.\n", "README.md has no link")
        self.assert_found(pages, "tests/README.md", "# T\n\n## Sections\n", "begin with a title")


class PromisesTest(Planted):
    PAGE = "# Guarantees\n\n## Promises\n\n- **Twice.** It holds.\n  {}\n\n## Limits\n\n- None.\n"

    def setUp(self):
        super().setUp()
        self.plant("tests/sim/CMakeLists.txt", "quo_add_test(sim.day COMMAND sim)\n"
                                               "quo_add_test(sim.more COMMAND sim LABELS night)\n")
        self.plant("tests/sim/mutant_seeds.txt", "NO_TWICE 1 1\nGONE 1 1\n")
        self.plant("tests/unit/api/test_twice.c", "int planted = QUO_MUTANT_NO_TWICE;\n")
        self.plant("tests/unit/api/test_other.c", "int planted;\n")
        self.plant("tests/integration/suites/api/test_day.py", "# labels: integration\n")
        self.plant("tests/integration/suites/api/test_more.py", "# labels: integration night\n")

    def test_clean(self):
        for evidence in ("<!--sim.day, NO_TWICE-->", "<!--unit.api.twice, NO_TWICE-->",
                         "<!--integration.day-->"):
            self.plant(promises.PAGE, self.PAGE.format(evidence))
            self.assert_clean(promises)

    def test_found(self):
        self.assert_found(promises, promises.PAGE, "# Guarantees\n", "no section")
        self.assert_found(promises, promises.PAGE, self.PAGE.format("Truly."), "end the promise")
        for test in "sim.more", "sim.gone", "integration.more", "integration.gone", "unit.api.gone":
            self.assert_found(promises, promises.PAGE, self.PAGE.format(f"<!--{test}-->"),
                              "no test")
        for evidence in "<!--sim.day, GONE-->", "<!--unit.api.other, NO_TWICE-->":
            self.assert_found(promises, promises.PAGE, self.PAGE.format(evidence), "nothing shows")


class ReferenceTest(Planted):
    COMMAND = """import argparse
parser = argparse.ArgumentParser(prog="quorate")
add = parser.add_subparsers(metavar="COMMAND").add_parser("add", help="a", description="Adds.")
add.add_argument("--weight", "-w", metavar="SHARE_OF_THE_PARTITIONS", help="its share")
add.add_argument("NODE")
parser.parse_args()
"""

    def setUp(self):
        super().setUp()
        self.plant("deploy/quorate", self.COMMAND)
        self.plant("proxy/config.def", 'QUO_CHOICE(a, "a.b", "x", "x, y", "A",\n "Is (*) "\n'
                                       ' "\\"so\\".")\n')
        self.plant("storage-node/config.def", 'QUO_NUMBER(c, "c", "4", 1, MAX, "C", "Count.")\n')
        for page in (reference.SETTINGS, reference.COMMANDS):
            self.plant(page, f"Before\n{reference.BEGIN}old\n{reference.END}After\n")
        reference.write(Tree(self.root))

    def test_routes_and_limits_follow_their_definitions(self):
        self.plant("proxy/http/routes.def", 'QUO_ROUTE(A, "/a/{ns}", QUO_METHODS_READ |\n'
                                            '    QUO_METHOD_PUT, DATA, handler, "an a")\n')
        self.assertIn("| `/a/{namespace}` | GET, PUT | an a |", api_tables.routes(Tree(self.root)))
        self.plant(api_tables.HEADERS[0], "#define QUO_A 2048u /* b */\n#define QUO_B \\\n"
                                          "    (QUO_A * UINT64_C(1024))\n")
        for path in api_tables.HEADERS[1:]:
            self.plant(path, "")
        self.assertEqual(api_tables.filled(Tree(self.root), "{A}, {A:KiB}, {B:MiB}"),
                         "2,048, 2 KiB, 2 MiB")
        for wrong in "{GONE}", "{A:MiB}":
            self.assertRaises(CannotRun, api_tables.filled, Tree(self.root), wrong)

    def test_written(self):
        self.assert_clean(reference)
        settings = (self.root / reference.SETTINGS).read_text()
        self.assertIn('| `a.b` | `x` | Is (\\*) "so". One of x, y. |\n', settings)
        self.assertRegex(settings, r"(?s)^Before\n.*\| `c` \| `4` \| Count\. \|\n.*After\n$")
        self.assertIn("**`quorate add NODE`**: Adds.\n\n"
                      "- `--weight, -w SHARE_OF_THE_PARTITIONS`: its share\n",
                      (self.root / reference.COMMANDS).read_text())

    def test_a_changed_setting_is_found(self):
        self.plant("proxy/config.def", "")
        self.assertRegex("".join(reference.check(Tree(self.root))), "settings.md:1: is out of date")

    def test_a_changed_command_is_found(self):
        self.plant("deploy/quorate", self.COMMAND.replace("its share", "its weight"))
        self.assertRegex("".join(reference.check(Tree(self.root))), "command.md:1: is out of date")


class EventsTest(Planted):
    def setUp(self):
        super().setUp()
        self.plant("proxy/config.def", 'QUO_TEXT(tls_key, "tls.key", "", "KEY", "help")\n')
        self.plant("api/log.c", 'void quo_f(void)\n{\n    /* "old.name" */\n'
                   '    quo_log(ok ? QUO_LOG_INFO : QUO_LOG_WARN,\n            "map.taken", "");\n'
                   '    complain("peer.down", "tls.key");\n}\n')
        self.plant("deploy/docs/reference/log.md",
                   "| `map.taken` | info, warn | a | b |\n"
                   "| `peer.down` | error | a | b |\n")

    def test_clean(self):
        self.assert_clean(events)

    def test_found(self):
        for rows, part in (
                ("| `peer.down` | warn | |\n", "api/log.c:5: deploy/docs/reference/log.md does not "
                                               "list the event map.taken"),
                ("| `map.taken` | info, warn | |\n", "does not list the event peer.down"),
                ("| `map.taken` | info | |\n| `peer.down` | warn | |\n", "level info, warn"),
                ("| `map.taken` | info | |\n| `old.name` | warn | |\n", "no program logs old.name"),
                ("| `peer.down` | warn | |\n| `map.taken` | info, warn | |\n", "order")):
            with self.subTest(part):
                self.assert_found(events, "deploy/docs/reference/log.md", rows, part)


class NewFilesTest(Planted):
    """The clean tree is the first release here; what is planted after it is new."""
    def setUp(self):
        super().setUp()
        self.plant("old.py", "import os\n")
        self.plant("old.c", FLAWED)
        self.git("init", "-q")
        self.git("add", ".")
        self.git("-c", "user.name=a", "-c", "user.email=a@example.org", "commit", "-q", "-m", "a")
        release = unittest.mock.patch.object(new_files, "FIRST_RELEASE", "HEAD")
        release.start()
        self.addCleanup(release.stop)

    def git(self, *arguments):
        subprocess.run(["git", *arguments], cwd=self.root, check=True)

    def plant_new(self, path, content):
        self.plant(path, content)
        self.git("add", path)

    def test_python(self):
        self.assert_clean(python_style)
        self.git("mv", "old.py", "moved.py")
        self.assert_clean(python_style)
        self.plant_new("new.py", "import os\n")
        self.plant_new("script", "#!/usr/bin/env python3\ndef f() -> int:\n    return 'a'\n")
        findings = self.findings(python_style)
        for path, part in (("new.py", "F401"), ("script", "return-value")):
            self.assertTrue(any(path in f and part in f for f in findings), findings)
        self.assertFalse(any("moved.py" in f for f in findings), findings)

    def test_python_calls_between_modules(self):
        self.plant_new("deploy/command/own/ages.py", "def show(age: int) -> None:\n    ...\n")
        self.plant_new("deploy/command/own/top.py",
                       "import gone\nfrom own import ages\nages.show('five')\ngone.call()\n")
        findings = "\n".join(self.findings(python_style))
        self.assertRegex(findings, r'top.py:1: .*"gone"')
        self.assertRegex(findings, r"top.py:3: .*arg-type")

    def test_javascript(self):
        self.plant_new(javascript_style.PAGE + "a.js", "const twice = n => 2 * n;\n")
        offences = {javascript_style.PAGE + "b.js": ("twice(gone);", "Cannot find name 'gone'"),
                    "api/a.js": ("Math.abs('a');", "TS2345"),
                    "api/a.html": ("<script>gone();</script>", "no-undef"),
                    "tests/a.mjs": ("const unused = process.pid;", "no-unused-vars")}
        for path, (content, _) in offences.items():
            self.plant_new(path, content)
        findings = self.findings(javascript_style)
        self.assertEqual(len(findings), len(offences), findings)
        for path, (_, part) in offences.items():
            self.assertRegex("\n".join(findings), f"{path}:1: .*{part}")

    def test_a_missing_linter_is_a_failure(self):
        for module in javascript_style, python_style, scripts, formatting, tidy:
            with unittest.mock.patch("shutil.which", return_value=None), \
                    self.assertRaises(CannotRun) as caught:
                module.check(Tree(self.root))
            self.assertNotIsInstance(caught.exception, DoesNotApply)

    def test_harness(self):
        self.plant("old.py", "from test_a import b\n")
        self.plant_new("new.py", "import testing\nfrom test_a import b\nimport os, test_c\n"
                                 "def f():\n    import test_d\nfrom a import test_e\n")
        self.assertEqual([finding.split(" is ")[0] for finding in self.findings(harness)],
                         ["new.py:2: test_a", "new.py:3: test_c", "new.py:5: test_d"])

    def test_table_rows(self):
        self.plant(table_rows.PYTHON, "class Quorate:\n" + "".join(
            f"    def {name}(self): pass\n" for name in ("put", "_own", "close", "pay")))
        self.plant(table_rows.JAVASCRIPT, "    constructor() {\n    async *payOut() {\n    #a() {")
        self.plant(table_rows.COMMAND,
                   'TASKS = {"read and write": "del", "back up and copy": "mirror"}')
        self.plant(table_rows.CALLS, 'WITHOUT_ROW = {"close put": "why", "pay": ""}\n'
                                     "def call(q): q.put()\ndef look(q): q.pay()\n")
        self.plant(table_rows.COMMANDS, 'WITHOUT_ROW = {}\ndef call(q): q.run("del")\n')
        self.assertEqual([finding.split(": ")[1] for finding in self.findings(table_rows)],
                         ["pay has no row", "pay_out has no row", "put needs no reason",
                          "mirror has no row"])

    def test_unlinted(self):
        for path in "api/a.c", "a.py", "a.mjs", "a.md", "deploy/go", "a.go", "api/go":
            self.plant_new(path, "#!/bin/sh\n")
        self.assertEqual([finding.split(":")[0] for finding in self.findings(unlinted)],
                         ["a.go", "api/go"])

    def set_up_tidy(self):
        self.enterContext(unittest.mock.patch.dict("os.environ",
                                                   XDG_CACHE_HOME=str(self.root / "build")))
        self.plant(".clang-tidy", "Checks: '-*,bugprone-*'\n")
        self.plant("compile_commands.json", json.dumps([
            {"directory": str(self.root), "file": name, "command": f"cc -c {name}"}
            for name in ("old.c", "new.c")]))

    def test_tidy_looks_again_only_at_what_has_changed(self):
        self.set_up_tidy()
        self.plant("flaw.h", "")
        self.plant_new("new.c", f'#include "flaw.h"\n#ifdef FLAW\n{FLAWED}#endif\n')
        self.assertEqual(self.findings(tidy, self.root), [])
        with unittest.mock.patch.object(tidy, "_findings", side_effect=AssertionError):
            self.assertEqual(self.findings(tidy, self.root), [])
        self.plant("flaw.h", "#define FLAW\n")
        for _ in range(2):
            self.assertIn("new.c:6", "".join(self.findings(tidy, self.root)))

    def test_tidy_analyses_only_what_has_changed_since_the_release(self):
        self.set_up_tidy()
        self.plant(".clang-tidy", "Checks: '-*,bugprone-*,clang-analyzer-core.*'\n")
        self.plant_new("new.c", "int f(void)\n{\n    int *p = 0;\n    return *p;\n}\n")
        for changed, count in (set(), 0), ({"new.c"}, 1), (None, 1):
            with unittest.mock.patch.object(tidy, "changed_since_release", return_value=changed):
                self.assertEqual(len(self.findings(tidy, self.root)), count)

    def test_tidy(self):
        self.set_up_tidy()
        self.assertEqual(self.findings(tidy, self.root), [])
        self.plant_new("new.c", FLAWED)
        findings = self.findings(tidy, self.root)
        self.assertTrue(any("new.c:4" in f for f in findings), findings)
        self.assertFalse(any("old.c" in f for f in findings), findings)

    def test_without_history(self):
        new_files.FIRST_RELEASE = "0000000"
        with self.assertRaises(NoHistory):
            self.findings(python_style)


if __name__ == "__main__":
    unittest.main()
