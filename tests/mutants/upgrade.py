"""Nodes of several releases, and the raise of the cluster version (decision 29)."""

import functools

import mutants

UNSUPPORTED = ("without the support of all members",)
TOO_NEW = ("what needs version", "a newer row")

UPGRADE = "node/cluster_upgrade.cc"
NODE = "node/node_impl.cc"

mutant = functools.partial(mutants.mutant, world="upgrade")

MUTANTS = [
    mutant("silent_member_allows_raise", "A member that does not answer is no obstacle.",
           UPGRADE, "if (versions.obstacle.empty()) continue;",
           "if (versions.obstacle.empty() || versions.supported_version == 0) continue;",
           UNSUPPORTED),
    mutant("older_build_allows_raise", "A member only has to support the present version.",
           UPGRADE, "said->protocol_newest < own.protocol_newest",
           "said->protocol_newest < own.protocol_oldest", UNSUPPORTED),
    mutant("envelope_does_not_raise", "A node takes entries of a version that it has not stored.",
           "node/node_peers.cc", "join_->RaiseVersion(ClusterVersionOf(bytes))",
           "absl::OkStatus()", ("an entry that needs", *TOO_NEW)),
    mutant("census_follows_the_build", "A newer build writes censuses before the raise.",
           NODE, "dir_->identity().cluster_version >= kv::kVersionWithIndexRecord",
           "options_.supported_version >= kv::kVersionWithIndexRecord", ("stores a census",)),
    mutant("redis_address_follows_the_build", "A newer build reports its Redis port to older ones.",
           "node/cluster_metadata.cc",
           "context_.node.cluster_version >= kv::kVersionWithRedisAddress",
           "context_.options.supported_version >= kv::kVersionWithRedisAddress", TOO_NEW),
    mutant("reads_ignore_the_version", "A node takes reads that its cluster version lacks.",
           "node/request_router.cc", "context_.RefuseIfTooNew(request.read)",
           "std::optional<Error>()", ("that its version lacks", *TOO_NEW)),
    mutant("txn_version_ignores_else_branch",
           "Only one branch decides the version of a transaction.",
           "kv/commands/operations.cc",
           "std::max(VersionOfAll(then), VersionOfAll(otherwise));",
           "VersionOfAll(then);", ("its version lacks",)),
    mutant("comparison_needs_no_new_version", "A comparison reaches nodes that cannot read it.",
           "kv/commands/operations.cc", "std::max(version, one.VersionNeeded());",
           "std::max(version, one.VersionNeeded() / 3);", ("its version lacks",)),
    mutant("founding_version_of_last_answer",
           "A new cluster takes the version of its last founder.",
           "node/cluster_join.cc", "version = std::min(version, answer.hello.protocol_newest);",
           "version = std::min(hello_.protocol_newest, answer.hello.protocol_newest);",
           UNSUPPORTED),
    mutant("founder_logs_descent_at_version_two", "A founder logs what release 0.2.0 cannot read.",
           "node/replica/start/replica_start.cc",
           "if (context_.node.cluster_version >= kv::kVersionWithCopyHistory) {",
           "if (context_.node.cluster_version >= kv::kVersionWithScrubbing) {",
           ("stores a descent",)),
]
