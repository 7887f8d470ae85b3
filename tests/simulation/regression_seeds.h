// Seeds that failed once, of bugs that are fixed. A seed meets the same situation only until
// somebody changes what is drawn from it, so each of these bugs has a test of its own as well
// (docs/simulation.md); the list costs little, and a seed that found one bug is as good as any
// other.
#ifndef FLOTILLA_TESTS_SIMULATION_REGRESSION_SEEDS_H_
#define FLOTILLA_TESTS_SIMULATION_REGRESSION_SEEDS_H_

#include <cstdint>
#include <string_view>

namespace flotilla::simulation {

struct RegressionSeed {
  uint64_t seed;
  std::string_view found;
};

inline constexpr RegressionSeed kClusterRegressions[] = {
    {53221754, "a node that had yet to join had no copy of its unreadable IDENTITY"},
    {53160960, "the checker placed a read too early for a delete of unknown outcome"},
    {1331, "two nodes that were cut off sent clients to each other for ever"},
    {31, "a replica that began again took entries on the move for lost"},
    {210, "a clean-up in the entry of a split deleted what the child was to be made of"},
    {62646, "a leader with an unreadable state tried for ever to send it"},
    {1795320956897, "log segments stayed although all in them had been overwritten"},
    {1795320958651, "half an exchange of replicas was begun and taken back for ever"},
    {1795320959543, "half an exchange of replicas was begun and taken back for ever"},
    {1795331251008, "a client asked a node with a full disk for a session without a pause"},
    {1795326111437, "a cancelled move waited for a node that was lost"},
    {1795344994213, "a delete of a range was repeated in one half after a split"},
    {1795344996430, "a group of which a damaged log had nothing left was founded again"},
    {1795346540298, "a group of which a damaged log had nothing left was founded again"},
    {1795346531579, "founders far from each other never formed a cluster"},
    {1795360094114, "two nodes that joined at the same moment never met"},
    {1797615910126, "a restart relied on what only the page cache held after a failed sync"},
    {1797629865841, "snapshots for removed members kept all others waiting"},
    {1797634656026, "a replica that lost what it had acknowledged ended its node"},
    {1797638051598, "a replica was replaced whose machine was cut off for good"},
    {1797634655200, "a machine that was wiped led a shard in the end, unseen"},
    {1797708388316, "a machine was taken while damage on another's disk had not come to light"},
    {1797709523969, "engines went on failing in the liveness phase"},
    {1797723933476, "a replica that was being written was buried with the one that it replaced"},
    {1797723011971, "a node that was cut off sent clients to itself for a shard that had left it"},
    {1797722619209, "a pre-vote was taken for an answer to a later life of the candidate"},
    {1797743406508, "an old connection came back to life, with a write that had been delivered"},
    {1797749586526, "a connection that had gone passed for alive, and what it was sent was lost"},
    {1795378044504, "the atlas relied on a replica that was one too many, and was taken away"},
    {608, "a replica whose founding had failed left its files behind"},
    {1797793477050, "a log that had closed on a full disk went on when there was space again"},
    {1797793481265,
     "a node that stopped went on leading, and served nobody, until its time was over"},
    {1797822705, "the simulated engine relied on a state of which the sync had failed"},
    {1798170368978, "the checker tried the branch of a transaction that a reader had ruled out"},
    {1798171721940, "space returned between a refused write and its report"},
    {1798171722248, "the arcs were judged in the middle of a split"},
    {1798171725332, "a replica that had missed a split sent every retry to the parent's leader"},
    {1798198010920, "the directory's hand-over lost the repairs planned with it, each time"},
    {1798268776972, "an idle node kept the segments that it had emptied just before a crash"},
    {671, "the simulated channel lacked the keepalive that ends a dead connection"},
    {632, "a group without a leader got no goal, so a slow learner chased the probe's writes"},
    {1798311002330, "queued snapshots for a dead node held the only slot for 15 seconds each"},
    {1798311002738, "damage to the only batch of the oldest segment kept the node from starting"},
    {1798319200768, "the probe's writes filled a budget of four small segments between two checks"},
    {1798319900377, "the checker gave up on runs of four unknown writes where two were enough"},
    {1798319902912, "a read waited at a replica for two snapshots while the leader could serve it"},
    {1798320001089, "a snapshot for a dead node kept the slot that a shard needed for a majority"},
    {1798320004305, "a check asked the disk for its free space, and that call was made to fail"},
    {1798349702383, "a busy node reported a refused snapshot long after its space had returned"},
    {559, "a crashed sender's snapshot kept the slot that a shard needed to regain a majority"},
    {2, "a leader made checkpoints without end for a follower that large messages did not reach"},
    {296, "an empty replica stayed loyal to a leader whose large messages did not arrive"},
};

inline constexpr RegressionSeed kCoordinationRegressions[] = {
    {306, "the checker failed when a connection broke between two replies for the same commit"},
};

inline constexpr RegressionSeed kSpaceRegressions[] = {
    {108, "each replica of a full follower took a whole message, and the log could not write them"},
    {443, "a new leader's uncommitted deletes used up the reserves of its full followers"},
    {31, "a full follower took its backlog from a new leader, and moved its log records endlessly"},
    {223, "32 shards flushed their tombstones at once, and none had room to compact them"},
    {1567, "the tables and MANIFEST records of many small flushes used up the reserve"},
};

inline constexpr RegressionSeed kTransactionRegressions[] = {
    {575, "the checker missed an unanswered write that a shared commit had deleted again"},
    {480, "a replica that had failed as the leader went on reporting that it led"},
};

inline constexpr RegressionSeed kStoreRegressions[] = {
    {1799390390747, "health relied on a voter that was still waiting for its snapshot"},
    {1799390391027, "three silent nodes kept a backup from learning that the log was gone"},
    {1799390391220, "a backup waited for ever for a checkpoint on a hung disk"},
    {1799390392221, "a replica that had come by a snapshot led, and keys expired late"},
    {1799390392261, "a hung node did not report its disk to a leader that it did not know"},
    {1799390393164, "a backup asked each silent node twice, and ran out of time"},
    {1799391549027, "the checker bounded a script's time by the loss of its connection"},
    {1799391550696, "a snapshot replaced the state from which a child's second copy was due"},
    {215, "the empty replica of a child kept a leader whose large messages did not arrive"},
    {53320026, "the checker allowed no forbidden command in a pipeline whose replies were lost"},
    {1798702230916, "a watch waited for a lost renewal until its range had lapsed"},
    {1798690457933, "the healing missed a replica that a disk error stopped only afterwards"},
    {1798686468697, "the balancer made a member the leader while it was still busy with a split"},
    {1798686469664, "the checker had no clock for the expired keys of an outage"},
    {1798674397131, "after a split inside a command, the other half's events divided it"},
    {1798673711650, "a read that met a lock before its replica knew of it was retried in a loop"},
    {1798673707699, "a quiet shard dropped the log behind each slow snapshot, for ever"},
    {1798673707728, "the checker wanted one policy to allow all commands of a pipeline"},
    {1798673034328, "a shard's clock stood still while only intents had a TTL"},
    {1798657920639, "a lease ended late, behind a backlog of expired keys"},
    {1798657922480, "a node with an old policy refused a new user's certificate for good"},
    {1798638200473, "under overload, each snapshot went to a reader whose time had run out"},
    {1798638199473, "a node with an old policy denied a new administrator a backup"},
    {1798636533639, "the oracle did not allow for an entry that a cut had delayed"},
    {1798636531629, "the oracle missed the entries of a voter that two repairs had left alone"},
    {55, "switching access control on read only the first page of the nodes that know the users"},
    {426, "an EXPIRE overtook the event of an earlier transaction in its slot"},
    {27, "with users: a reap in the entry of a split deleted a locked key of the child"},
    {53070741, "followers waited for a larger batch while they refused further entries"},
    {53110511, "two transactions from before a watch finished out of order in one slot"},
    {53154139, "the checker expected a reap while the leader waited 385 ms for its disk"},
    {53201490, "the checker ignored a watched key's slot when MULTIs shared a commit"},
    {125592351, "the checker mistook a user's connection limit for the storage quota"},
    {125592711, "the checker expected a delete to work on a connection beyond the limit"},
    {193, "with users: a script that caught a size error and failed later lost its writes"},
    {180, "a node with an old policy denied a new administrator the list of leases"},
    {1798629276226, "a script that came under an unconfirmed policy skipped the check of its keys"},
    {1798630100543, "a read of a lease missed a key whose TTL had run out under a lock"},
    {1798202494930, "the keys of a child did not age while it was being made"},
    {1798202764279, "a child that restarted before its first flush did not count the outage"},
    {138, "a rename across slots failed in the key's last millisecond"},
    {4, "a transaction that had waited for an election was logged without a coordinator"},
    {1798516212194, "a node looped for ever over the slots of a child that its map lacked"},
    {71, "a node with an old policy let a caller into another user's session"},
    {1798326700365, "a Redis write took its login from an old policy and its rights from the next"},
};

inline constexpr RegressionSeed kScrubRegressions[] = {
    {556, "a shard that logged an entry each second never noticed that it had no deadline left"},
    {53230926, "the check for garbage spent most of its time on other nodes"},
};

inline constexpr RegressionSeed kBackupRegressions[] = {
    {555, "a recovery kept the child of a split although damage had cost it its majority"},
    {414, "a backup paused for each log that all replicas had dropped"},
    {698, "a point reused a table whose name a killed backup had not synced"},
    {1357, "a power cut left a new folder without the name that marks it as a backup"},
    {200, "the judge took a deposed leader's log for a prefix of the writes"},
    {433, "a recovery from a replica that had missed a restore's end reused versions"},
    {3446, "the load kept a log of four small segments beyond its budget, so no backup ended"},
    {9396, "a damaged replica of a shard that the recovery had forgotten stayed on its node"},
};

inline constexpr RegressionSeed kRaftRegressions[] = {
    {1795247561326, "a snapshot that was refused because all of it was there was offered for ever"},
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_REGRESSION_SEEDS_H_
