#!/usr/bin/env python3
"""packages.py PROGRAM [FOLDER]: installs each package of a program as a user does, and starts what was installed. Each package must contain
the licence notices of the dependencies. FOLDER has the packages of `cargo xtask dist`. Without it, package.sh packs the program first.

The Debian package and the image need root and a new Debian in target/tools/debian, which `.ci/run --release packages` creates. What cannot be
checked on this machine is skipped, and the output says why.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

# Otherwise the import writes to this folder.
sys.dont_write_bytecode = True
from manifests import DEPLOY, run

sys.path.append(str(DEPLOY))
from notices import NOTICES

TARGET = DEPLOY.parent / "target"
DEBIAN = TARGET / "tools/debian"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# How long the system with the Debian package may run.
SECONDS_MAX = "300"
# `systemctl start` returns when the node has told systemd that it is ready.
CHECK_UNIT = """#!/bin/sh
exec > /check-unit.log 2>&1
trap '[ $? = 0 ] || journalctl --no-pager --unit muster' EXIT
set -ex
systemctl start muster
curl --silent --show-error --fail http://127.0.0.1:8848/health/ready
systemctl reload muster
systemctl stop muster
[ "$(systemctl show --property=Result --value muster)" = success ]
"""
# Words from each kind of notice.
NOTICE_SAMPLES = {
    "a crate": "Tokio Contributors",
    "a crate without a licence file": "\nopenraft ",
    "the C code of ring": "fiat-crypto",
    "the C code of mimalloc": "Daan Leijen",
    "the console's editor": "@codemirror/view",
    "the standard library": "Rust Standard Library",
}


def why_not(*tools):
    """Returns why this machine cannot install something in the new Debian, or None."""
    if os.geteuid() != 0:
        return "this needs root"
    if not DEBIAN.exists():
        return f"{DEBIAN} does not exist"
    return next((f"{tool} is not installed" for tool in tools if not shutil.which(tool)), None)


def starts(program, version):
    """Fails if a program that was installed does not start."""
    if (told := run(program, "--version")) != version:
        sys.exit(f"{program} is {told!r}, not {version!r}")


def has_notices(pattern):
    """Fails unless the installed file that matches the pattern has the notices."""
    text = "".join(file.read_text(encoding="utf-8") for file in Path().glob(pattern))
    if missing := [kind for kind, words in NOTICE_SAMPLES.items() if words not in text]:
        sys.exit(f"{pattern} lacks the licence notices of {', '.join(missing)}")


def check_archive(packages, version):
    run("tar", "--extract", "--file", next(packages.glob("*.tar.gz")))
    starts(next(Path().glob("muster-*/muster")).resolve(), version)
    has_notices(f"muster-*/{NOTICES}")


def check_wheel(packages, version):
    run(sys.executable, "-m", "venv", "python")
    run("python/bin/pip", "install", "--quiet", "--no-index", next(packages.glob("*.whl")))
    starts("python/bin/muster", version)
    has_notices(f"python/lib/*/site-packages/muster_server-*/licenses/{NOTICES}")


def check_npm(packages, version):
    if not shutil.which("npm"):
        return "npm is not installed"
    Path("npm").mkdir()
    run("npm", "install", "--prefix", "npm", "--offline", "--no-audit", "--no-fund", next(packages.glob("*.tgz")))
    starts("npm/node_modules/.bin/muster", version)
    has_notices(f"npm/node_modules/muster-server/{NOTICES}")


def check_deb(packages, version):
    """Boots a new Debian with systemd, in which the unit of the package starts, reloads and stops."""
    if not shutil.which("dpkg-deb"):
        return "dpkg-deb is not installed"
    run("dpkg-deb", "--extract", next(packages.glob("*.deb")), "deb")
    has_notices("deb/usr/share/doc/muster/copyright")
    if reason := why_not("systemd-nspawn"):
        return reason
    run("cp", "--archive", DEBIAN, "debian")
    shutil.copy(next(packages.glob("*.deb")), "debian/muster.deb")
    run("chroot", "debian", "dpkg", "--install", "/muster.deb")
    script = Path("debian/usr/local/bin/check-unit")
    script.write_text(CHECK_UNIT)
    script.chmod(0o755)
    # The system has a network of its own, in which the ports are free. It ends with the result of the script.
    system = ["systemd-nspawn", "--register=no", "--keep-unit", "--private-network", "--console=pipe", "--boot", "--directory=debian"]
    actions = ["systemd.run_success_action=exit", "systemd.run_failure_action=exit"]
    booted = subprocess.run(
        ["timeout", SECONDS_MAX, *system, "systemd.run=/usr/local/bin/check-unit", *actions],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    log = Path("debian/check-unit.log")
    if not log.exists():
        return f"systemd does not start here: {booted.stdout.strip().rpartition(chr(10))[2]}"
    if booted.returncode:
        sys.exit(f"{log.read_text()}the unit of the Debian package does not work: {booted.returncode}")
    run("chroot", "debian", "dpkg", "--purge", "muster")


def build_image(program, folder):
    """Builds the last stage of the Dockerfile. The first one would compile the program again. Returns the
    start of the command that knows the image `muster`, and None or why buildah does not work here."""
    begin = "FROM debian:bookworm-slim\n"
    _, found, stage = (DEPLOY / "Dockerfile").read_text().partition(begin)
    if not found:
        sys.exit(f"the Dockerfile has no line {begin!r}")
    context = folder / "context"
    (context / "out").mkdir(parents=True)
    shutil.copy(DEPLOY.parent / "LICENSE", context)
    shutil.copy(program, context / "out/muster")
    run(DEPLOY / "notices.py", context / "out")
    run("tar", "--create", "--file", context / "debian.tar", "--directory", DEBIAN, "--exclude", "./dev/*", ".")
    # The first RUN tells whether buildah works on this machine, and apt in its containers. The last one runs as the user of the image,
    # with its settings.
    base = f"FROM scratch\nADD debian.tar /\nENV PATH={PATH}\nRUN apt-get update -qq && echo buildah runs $((1 + 1)) commands\n"
    check = f"RUN muster server --print-config > /dev/null && grep -q '{NOTICE_SAMPLES['a crate']}' /usr/share/doc/muster/{NOTICES}\n"
    (context / "Dockerfile").write_text(f"{base}{stage}{check}")
    buildah = ["buildah", "--root", folder / "images", "--runroot", folder / "containers", "--storage-driver", "vfs"]
    options = ["--isolation", "chroot", "--format", "docker", "--build-context", f"build={context}", "--build-arg", "VERSION=0"]
    command = [*buildah, "build", *options, "--tag", "muster", "--file", context / "Dockerfile", context]
    built = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if not built.returncode:
        return buildah, None
    if "buildah runs 2 commands" in built.stdout:
        sys.exit(f"{built.stdout}the image cannot be built")
    return buildah, f"buildah does not work here: {built.stdout.strip().rpartition(chr(10))[2]}"


def check_image(packages, version):
    if reason := why_not("buildah"):
        return reason
    _, reason = build_image(Path("muster"), Path.cwd())
    return reason


def pack(program: Path) -> Path:
    """Returns the folder with new packages. Without debug information and with little compression, this takes seconds instead of minutes."""
    packages = Path("packages").resolve()
    run("strip", "-o", "muster", program)
    os.environ["DPKG_DEB_COMPRESSOR_LEVEL"] = "1"
    run(DEPLOY / "package.sh", Path("muster").resolve(), packages)
    return packages


def main():
    program = Path(sys.argv[1]).resolve()
    packages = Path(sys.argv[2]).resolve() if len(sys.argv) > 2 else None
    # Not in /tmp, which may forbid programs and devices.
    with tempfile.TemporaryDirectory(prefix="packages-", dir=TARGET) as folder:
        os.chdir(folder)
        if packages:
            # For the image.
            shutil.copy(program, "muster")
        else:
            packages = pack(program)
        run("sh", "-c", 'cd "$0" && sha256sum --check --quiet SHA256SUMS', packages)
        version = run(program, "--version")
        checks = {
            "the archive": check_archive,
            "the Python wheel": check_wheel,
            "the npm package": check_npm,
            "the Debian package": check_deb,
            "the container image": check_image,
        }
        for name, check in checks.items():
            reason = check(packages, version)
            print(f"skipped: {name}, because {reason}" if reason else f"ok: {name}", flush=True)
        os.chdir(TARGET)


if __name__ == "__main__":
    main()
