"""What clients do meanwhile. Each workload asks such things that a broken store must give itself
away."""

from chaos.workloads.collections import COLLECTIONS
from chaos.workloads.lock import Lock
from chaos.workloads.ranges import RANGES
from chaos.workloads.redis_port import OF_REDIS_PORT
from chaos.workloads.redis_queues import OF_REDIS_QUEUES
from chaos.workloads.redis_transactions import OF_REDIS_TRANSACTIONS
from chaos.workloads.registers import REGISTERS
from chaos.workloads.transactions import OF_TRANSACTIONS
from chaos.workloads.watch import Watch
from chaos.workloads.workload import Workload

_ALL: list[type[Workload]] = [*REGISTERS, *COLLECTIONS, *RANGES, *OF_REDIS_PORT, Watch, Lock,
                              *OF_TRANSACTIONS, *OF_REDIS_TRANSACTIONS, *OF_REDIS_QUEUES]
WORKLOADS: dict[str, type[Workload]] = {workload.name: workload for workload in _ALL}
