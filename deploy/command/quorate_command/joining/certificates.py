"""Makes authorities and certificates with the openssl command. Keys reach it only through pipes."""
import ipaddress
import pathlib
import secrets
import ssl
import subprocess
import tempfile
import time
from typing import List, NamedTuple

from quorate_command.cluster.client import Failure

AUTHORITY_DAYS, DAYS, RENEW_DAYS = 7300, 365, 120
# Certificates begin in the past, so that a machine with a slow clock accepts them. In OpenSSL 3.0
# only the command ca can do that.
EARLY_SECONDS = 3600
SETTINGS = """[req]
distinguished_name = subject
[ca]
default_ca = signing
[signing]
database = index
new_certs_dir = .
serial = serial
default_md = sha256
policy = subject
x509_extensions = extensions
[subject]
commonName = supplied
organizationalUnitName = optional
localityName = optional
[extensions]
subjectKeyIdentifier = hash
"""


class Authority(NamedTuple):
    certificate: str
    key: str


def _openssl(*words: str, key: str = "", folder: str = "/") -> str:
    try:
        run = subprocess.run(["openssl", *words], input=key, cwd=folder, text=True,
                             capture_output=True, check=False)
    except FileNotFoundError:
        raise Failure("openssl is missing: apt-get install openssl") from None
    if run.returncode != 0:
        raise Failure(f"openssl {words[0]} failed: {run.stderr.strip()}")
    return run.stdout


def _make_key() -> str:
    """LibreSSL, which macOS has, may spell out the curve unless told to name it."""
    return _openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256",
                    "-pkeyopt", "ec_param_enc:named_curve")


def _sign(authority: Authority, key: str, subject: str, days: int, extensions: List[str]) -> str:
    """An authority that has no certificate yet signs its own."""
    start = time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() - EARLY_SECONDS))
    with tempfile.TemporaryDirectory() as folder:
        for name, text in (("index", ""), ("serial", f"01{secrets.token_hex(16)}\n"),
                           ("authority", authority.certificate),
                           ("settings", SETTINGS + "\n".join(extensions))):
            pathlib.Path(folder, name).write_text(text)
        _openssl("req", "-new", "-config", "settings", "-key", "/dev/fd/0", "-subj", subject,
                 "-out", "request", key=key, folder=folder)
        return _openssl("ca", "-batch", "-notext", "-config", "settings", "-in", "request",
                        *(["-cert", "authority"] if authority.certificate else ["-selfsign"]),
                        "-keyfile", "/dev/fd/0", "-startdate", start, "-days", str(days),
                        key=authority.key, folder=folder)


def make_authority(purpose: str) -> Authority:
    """Its name is unique, because clients trust two authorities during a rotation."""
    key = _make_key()
    return Authority(_sign(
        Authority("", key), key, f"/CN=Quorate {purpose} {secrets.token_hex(4)}", AUTHORITY_DAYS,
        ["basicConstraints = critical, CA:true", "keyUsage = critical, keyCertSign"]), key)


def age_seconds(authority: Authority) -> float:
    """Returns how long ago make_authority made it."""
    start = _openssl("x509", "-noout", "-startdate", key=authority.certificate)
    return time.time() - EARLY_SECONDS - ssl.cert_time_to_seconds(start.partition("=")[2].strip())


def is_ip_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def issue(authority: Authority, subject: str, names: List[str]) -> str:
    """Returns a certificate followed by its key, so that one rename can replace both."""
    key = _make_key()
    listed = ",".join(f"{'IP' if is_ip_address(name) else 'DNS'}:{name}" for name in names)
    return _sign(authority, key, subject, DAYS, [
        "basicConstraints = critical, CA:false", "keyUsage = critical, digitalSignature",
        "extendedKeyUsage = serverAuth, clientAuth", "authorityKeyIdentifier = keyid",
        f"subjectAltName = {listed}"]) + key


def lasts(certificate: pathlib.Path, authorities: pathlib.Path) -> bool:
    """Returns whether a certificate is valid now, and will still be in RENEW_DAYS."""
    try:
        for days in 0, RENEW_DAYS:
            _openssl("verify", "-trusted", str(authorities), "-attime",
                     str(int(time.time()) + days * 86400), str(certificate))
    except Failure:
        return False
    return True
