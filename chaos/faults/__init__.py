"""What is done to a cluster while clients use it. Each fault sees for itself that it took hold, and
that the cluster got over it."""

from chaos.faults.clocks import CLOCK_FAULTS
from chaos.faults.disks import DISK_FAULTS
from chaos.faults.fault import Fault
from chaos.faults.lasting import LASTING_FAULTS
from chaos.faults.losses import LOSSES
from chaos.faults.names import NAME_FAULTS
from chaos.faults.networks import NETWORK_FAULTS
from chaos.faults.partitions import PARTITIONS
from chaos.faults.placement import PLACEMENT_FAULTS
from chaos.faults.processes import PROCESS_FAULTS

KINDS: dict[str, type[Fault]] = {
    fault.kind: fault
    for fault in PARTITIONS + NETWORK_FAULTS + NAME_FAULTS + PROCESS_FAULTS + PLACEMENT_FAULTS
    + DISK_FAULTS + LOSSES + CLOCK_FAULTS + LASTING_FAULTS}
