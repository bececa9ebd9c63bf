"""What `muster doctor` must say during the scenes."""

import re
from dataclasses import dataclass

# The problems that `doctor` rightly finds on a busy machine, as in `exit_code` of the testkit.
OF_LOAD = re.compile("gets too little CPU time|400 ms for a sync|for packet loss")


@dataclass(frozen=True)
class Diagnosis:
    # A regular expression for the first finding. `^$` also accepts that there is none.
    cause: str
    # A regular expression for advice that would be false.
    never: str = "firewall|force-open"

    def check(self, output: str) -> None:
        findings = [line for line in output.splitlines() if line.startswith("- ")]
        assert findings or "no problem found" in output, f"doctor has examined nothing:\n{output}"
        first = next((finding for finding in findings if not OF_LOAD.search(finding)), "")
        assert re.search(self.cause, first), f"the first finding of doctor lacks {self.cause!r}:\n{output}"
        assert not re.search(self.never, "\n".join(findings)), f"doctor gives false advice:\n{output}"


HEALTHY = Diagnosis("^$")
SILENT_INSTANCES = Diagnosis("instances have become silent")
# muster holds their removal only if they are many.
FEW_SILENT_INSTANCES = Diagnosis("^$|instances have become silent")
STOPPED_NODE = Diagnosis("refuses the connection.*start it")
HUNG_NODE = Diagnosis("the process hangs")
DEAD_MACHINE = Diagnosis("nothing comes back from its machine", never="hangs|force-open")
CUT_LINKS = Diagnosis("all links with a fault lead to member", never="hangs|start it|force-open")
SLOW_DNS = Diagnosis("DNS fails at")
DEAD_DNS = Diagnosis("the name servers of this machine")
BLOCKED_LOG = Diagnosis("the log of member . is blocked")
# A node ends if a write of its log fails, and then its last line says why.
FULL_DISK = Diagnosis("the disk of member . is almost full|the last line of its log says why")
NO_OPEN_FILES = Diagnosis("open files")
