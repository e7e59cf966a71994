"""Servers on loopback to which rclone can send backups."""
import pathlib
import shutil
import subprocess
import unittest

USER, PASSWORD, ADDRESS = "backup-user", "not-in-any-log", "127.0.0.1:9000"
S3_RELEASE, SEAWEED_RELEASE = "rclone=1.73.3", "seaweedfs=4.18"


def prefix_of(release: str) -> pathlib.Path:
    return pathlib.Path.home() / ".cache/quorate" / release.replace("=", "-")


# Tests change the files behind the servers' backs. With no cache at all, the S3 server spins.
S3_SERVER = [f"{prefix_of(S3_RELEASE)}/bin/rclone", "serve", "s3", f"--addr={ADDRESS}",
             f"--auth-key={USER},{PASSWORD}", "--dir-cache-time=100ms"]
SFTP_SERVER = ["rclone", "serve", "sftp", f"--addr={ADDRESS}", f"--user={USER}",
               f"--pass={PASSWORD}", "--dir-cache-time=100ms"]


def fetch(release: str) -> None:
    if (prefix_of(release) / "bin").exists():
        return
    if not shutil.which("micromamba"):
        raise unittest.SkipTest("the S3 server comes from conda-forge, and micromamba is missing")
    subprocess.run(["micromamba", "create", "--quiet", "--yes", "--prefix", prefix_of(release),
                    "--override-channels", "--channel", "conda-forge", release], check=True)


def fetch_s3_server() -> None:
    """Debian's rclone is the client, but is too old to serve S3."""
    fetch(S3_RELEASE)


def s3_remote(password: str = PASSWORD, address: str = ADDRESS) -> str:
    return (f"[offsite]\ntype = s3\nprovider = Other\nendpoint = http://{address}\n"
            f"access_key_id = {USER}\nsecret_access_key = {password}\n")


def sftp_remote(password: str = PASSWORD, address: str = ADDRESS) -> str:
    host, port = address.split(":")
    obscured = subprocess.check_output(["rclone", "obscure", "-"], input=password, text=True)
    return f"[offsite]\ntype = sftp\nhost = {host}\nport = {port}\nuser = {USER}\npass = {obscured}"
