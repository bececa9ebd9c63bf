#!/usr/bin/env python3
"""wheel.py PROGRAM VERSION GLIBC FOLDER NOTICES: packs the program as a Python wheel, so that `pip install` puts `muster` on the path.

GLIBC is the newest version of glibc that the program needs, such as 2.34. It is empty for a static program. If FOLDER contains the list
of the crates in the program, muster.cdx.json, the wheel contains it, too. NOTICES is the file that notices.py has written.
"""

import base64
import hashlib
import platform
import stat
import sys
import zipfile
from pathlib import Path

METADATA = """Metadata-Version: 2.1
Name: muster-server
Version: {version}
Summary: Service registry for clients of Nacos and Eureka
License: Apache-2.0
"""

WHEEL = """Wheel-Version: 1.0
Generator: muster
Root-Is-Purelib: false
"""


def main():
    program, version, glibc, folder, notices = sys.argv[1:]
    folder = Path(folder)
    machine = platform.machine()
    # A static program runs with every libc.
    systems = [f"manylinux_{glibc.replace('.', '_')}"] if glibc else ["manylinux_2_17", "musllinux_1_1"]
    platforms = [f"{system}_{machine}" for system in systems]
    name = f"muster_server-{version}"
    info = f"{name}.dist-info"
    files = {
        f"{name}.data/scripts/muster": Path(program).read_bytes(),
        f"{info}/METADATA": METADATA.format(version=version).encode(),
        f"{info}/WHEEL": "".join([WHEEL, *(f"Tag: py3-none-{one}\n" for one in platforms)]).encode(),
        f"{info}/licenses/LICENSE": Path("LICENSE").read_bytes(),
        f"{info}/licenses/{Path(notices).name}": Path(notices).read_bytes(),
    }
    bill = folder / "muster.cdx.json"
    if bill.exists():
        files[f"{info}/sboms/muster.cdx.json"] = bill.read_bytes()
    record = f"{info}/RECORD"
    lines = [f"{path},sha256={digest(content)},{len(content)}" for path, content in files.items()]
    files[record] = "\n".join([*lines, f"{record},,", ""]).encode()
    wheel = folder / f"{name}-py3-none-{'.'.join(platforms)}.whl"
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        for path, content in files.items():
            # The same content makes the same file.
            entry = zipfile.ZipInfo(path, (1980, 1, 1, 0, 0, 0))
            mode = 0o755 if "/scripts/" in path else 0o644
            entry.external_attr = (stat.S_IFREG | mode) << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)


def digest(content):
    return base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()


main()
