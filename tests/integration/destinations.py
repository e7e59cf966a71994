"""Servers on loopback to which rclone can send backups."""
import os
import pathlib
import shutil
import subprocess
import unittest

USER, PASSWORD, ADDRESS = "backup-user", "not-in-any-log", "127.0.0.1:9000"
S3_RELEASE = "rclone=1.73.3"
S3_PREFIX = pathlib.Path.home() / ".cache/quorate" / S3_RELEASE.replace("=", "-")
# Tests change the files behind the servers' backs. With no cache at all, the S3 server spins.
S3_SERVER = [f"{S3_PREFIX}/bin/rclone", "serve", "s3", f"--addr={ADDRESS}",
             f"--auth-key={USER},{PASSWORD}", "--dir-cache-time=100ms"]
SFTP_SERVER = ["rclone", "serve", "sftp", f"--addr={ADDRESS}", f"--user={USER}",
               f"--pass={PASSWORD}", "--dir-cache-time=100ms"]


def fetch_s3_server() -> None:
    """Debian's rclone is the client, but is too old to serve S3."""
    if os.path.exists(S3_SERVER[0]):
        return
    if not shutil.which("micromamba"):
        raise unittest.SkipTest("the S3 server comes from conda-forge, and micromamba is missing")
    subprocess.run(["micromamba", "create", "--quiet", "--yes", "--prefix", S3_PREFIX,
                    "--override-channels", "--channel", "conda-forge", S3_RELEASE], check=True)


def s3_remote(password: str = PASSWORD, address: str = ADDRESS) -> str:
    return (f"[offsite]\ntype = s3\nprovider = Other\nendpoint = http://{address}\n"
            f"access_key_id = {USER}\nsecret_access_key = {password}\n")


def sftp_remote(password: str = PASSWORD, address: str = ADDRESS) -> str:
    host, port = address.split(":")
    obscured = subprocess.check_output(["rclone", "obscure", "-"], input=password, text=True)
    return f"[offsite]\ntype = sftp\nhost = {host}\nport = {port}\nuser = {USER}\npass = {obscured}"
