"""Each library of others is met in one place only."""
import re

# Header, where it may stand, and how to say so.
RULES = [
    (re.compile(r"h2o(/.*)?\.h$|^h2o/"), re.compile(r".*_h2o\.[ch]$"), "files named *_h2o.c"),
    (re.compile(r"^rocksdb/"), re.compile(r"^storage-node/engine/rocksdb/\w+_rocksdb\.[ch]$"),
     "files of storage-node/engine/rocksdb named *_rocksdb.c"),
    (re.compile(r"^yajl/"),
     re.compile(r"^(api/shared/map/io|proxy/http|proxy/text|proxy/cluster/state/etcd)/"),
     "api/shared/map/io, proxy/http, proxy/text, proxy/cluster/state/etcd"),
    (re.compile(r"^curl/"), re.compile(r"^proxy/cluster/state/etcd/client_curl\.c$"),
     "proxy/cluster/state/etcd/client_curl.c"),
    (re.compile(r"^libconfig\.h$"), re.compile(r"^(api/shared/runtime|proxy/access/file)/"),
     "api/shared/runtime, proxy/access/file"),
    (re.compile(r"^openssl/"),
     re.compile(r"^(api/shared/runtime/(\w+_openssl\.c|tls_internal\.h)"
                r"|proxy/session/token_text\.c)$"),
     "files of api/shared/runtime named *_openssl.c, proxy/session/token_text.c"),
]


def check(tree):
    findings = []
    for path in tree.sources():
        for number, _, name in tree.includes(path):
            for header, place, where in RULES:
                if header.search(name) and not place.match(path):
                    findings.append(f"{path}:{number}: {name} belongs into {where} only")
    return findings
