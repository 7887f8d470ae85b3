"""A limit in simulated code is a FLOTILLA_LIMIT (base/limit.h), or has a reason to be fixed.

Simulated workloads are small, so they never reach a limit that the seed cannot shrink.
"""

import pathlib
import re
from collections.abc import Iterator

from check import Check
from source_tree import Finding, SourceTree

SIMULATED = ("raft/", "kv/", "node/", "storage/", "sharding/", "backup/", "server/core/", "client/")
NOT_SIMULATED = ("client/examples/", "client/include/", "client/shell/")

# Constants of one byte are tags and flags, and floating-point ones are weights.
NUMBER = re.compile(r"\bconstexpr (?:auto|int|size_t|u?int(?:16|32|64)_t|Duration|std::chrono::\w+"
                    r"|Usage|[\w:]*Limits) (k\w+)\s*[={(][^;]*?\b\d")
# The name shows a part of a format, an estimate of a cost, or how much a message quotes.
NO_LIMIT = re.compile(r"Version|Shift$|Offset$|Digits$|Leap$|Head(er|Bytes)|Footer|Trailer|Checksum"
                      r"|Overhead|^k(Bytes|Time)Per|^kShown")

# By reason. A name that is too general to stand alone follows the stem of its file.
FIXED = {
    "a unit, a special value, or a part of a format or protocol": """
        kAbsent kBatchBytesMax kBlockBytes kBlockSize kCacheLineBytes kCenturyMs kDataPrefixBytes
        kFirstReservation kFloatBytesMax kGoldenRatioOf1024 kHashBytes kHourMs kKibibytes
        kLargestPage kLeaseRowKeyBytes kLength kLengthEnd kLogBlockBytes kMaxListed kMaxSealedBytes
        kMaxTokenBytes kMicrosIn2005 kNanosPerSecond kOperationKinds kPeerChannelCount kPolynomial
        kReasonCount kSignatureBytes kSlotCount kStays kSystemKeyspace kTemporarySuffixBytes kUnit
        kDiskBlockBytes
        kUserFollows kYearMs call_info.kLongest recovery_marks.kStep recovery_marks.kStepsMax
        secrets.kPasses session_merge.kAnswerBytesMax kMaxListedNodes kOpenCallBytes
        kParsedFieldBytes kTicketBytesMax kTicketParts kAllShards kDatabaseCount
        kSafeEntryBytes kTtlOfAbsentKey kSignBit kStoredScoreBytes kTreeFieldExtraBytes
        kTermsMax kCorrectedShardsMax""",
    "dictated by Redis, Lua or LevelDB": """
        kAlwaysGrantedBytes kBlockStartBytes kBulkBytesBeforeLogin kBulkBytesMax
        kBytesHashedAsInRedis kEntriesTrimmedTogether kErrorBytes kFiberGuardBytes
        kFiberStackBytes kLevel0BehindFiles kLevel0DueFiles kLevel0SlowdownFiles
        kLevel0StopFiles kLevelCount kLineBytesMax kNodeBytes kPackDepthMax kQuotedBytesMax
        kSmallHash kSmallSet kSmallStateBytes kTableBlockBytes kWordsBeforeLogin""",
    "users rely on it: a smaller one would refuse valid requests, or break a promise": """
        kAsSmallAsADelete kBytesOnLowDisk kCopiedBytesLimit kDebtMax kDefaultProgressInterval
        kCopiesMemoryLimit kEntryFieldsMax
        kFreeWords kHandledBytesLimit kHandledBytesMax kLeastSplitBytes kLittleInput kLittleMemory
        kLoginSeconds kLongestTick kLongestTimeout kLongestUnused kLargestTxnBytes kMaxCommandBytes
        kMaxCommands kMaxKeyBytes kMaxKeysPerLease kMaxLeaseTtlMs kMaxLeasedKeyBytesPerShard
        kMaxLeasesPerShard kMaxLimit kMaxMessageOperations kMaxReplicas kMaxRequestBytes
        kMaxRewrittenBytes kMaxRowsCounted kMaxSnapshotRanges kMaxTraceBytes kMaxTxnRanges
        kMaxValueBytes kMetadataReplicas kMinLeaseTtlMs kNameBytesMax kOutageMaxOfOneClock
        kPatternBytesMax kPlaceKeptFor kReplyBytesMax kReplyDepthMax kSecretBytesMax kSmallPage
        kSmallReplyBytes kStallSeconds kTokenTtlMsMax kTokensOfAUser kUncountedInput
        fan_out_get.kKeysMax fan_out_scan.kPageMax gateway.kSmall lease_listings.kMaxWaiters
        open_watches.kMaxBytes kMaxAnonymousFields kMaxBodyBytes kMaxFields kMaxHeadFields
        kReaderReservationLimit key_search.kMostVisited
        kMaxOpenRequestBytes login_tickets.kLifetime resp_reader.kMaxLineBytes
        resp_reader.kMaxReplyBytes resp_reader.kMaxReplyDepth resp_reader.kMaxStringBytes
        kProcessedBytesMax list_commands.kRunsMax kCopiedBytesMax kPoppedBytesMax
        kConfigPatternsMax kReportsInMultiMax""",
    "a margin for clocks, disks or peers, which is at its floor": """
        kAnswerCounts kAskAroundAfterwards kAskAroundWhileJoining kClockAgreementMs kClockRateParts
        kClockReadingLife kClockTolerance kConnectTime kEmptyForGood kLeastExpected
        kLeastShardsCounted kLongestChain kOthersBad kRefusedRoundsMax kRoundsBeforeBootstrapAlone
        kSlowSyncMin kTargetsForTakingTurns kTriesForView kWaitForMoreClocks
        log_segment_reader.kTries log_time_bound.kPeriod reserved_disk.kLittleBytes
        kReleaseTries kRefillStepBytes kDisputeUntilCorrection kSkippedIdsMax kBetweenWarnings
        kTimeToHangUp kShortestTimeout kTimeToReadRest""",
    "it only makes a thread sleep, and the simulator has none": """
        leveldb_env.kLongestPause leveldb_env.kStep""",
    "a cost, a weight or a ratio": """
        kCallBytes kChecksPerLeftover kContinuedPerSampled kCostOfBadGuess kCostOfPattern
        kCreateBytes kCreditForGoodGuess kDoublings kFrame kGrowthMax kHookIntervalMax
        kInstructionsPerCommand kLargestSidePercent kLeastBytesPerFile kLongestShortKey
        kLookUpBytes kMemoryPerWord kOnOneHost kOperationBytes kPausePerTime kPerRemoteByte
        kPerRemoteRead kRead kReservedMax kRestPerHold kRestPerShard kResultBytes
        kRetainedHookIntervalMin kScannedBytesPerHook kSchedulingDelaysPerSync kSessionTimeSteps
        kShareOfTheWay kSlowDiskFactor kSteadyAfter kSteadySpans kStepBytes
        kStepLimitPerHoldLimit kUsualStartBytes kUsualTables kWrite kWritesPerCheck
        compaction_plan.kMiB skipped_rows.kGoldenRatio space_reclaimer.kPause""",
    "it only shapes a report for operators, which no simulated client asks for": """
        kDefaultHotKeys kMaxHotKeys kWorkPerSample kWorkPerStride key_sampler.kMaxBytes
        key_sampler.kMaxKeys key_sampler.kWindow""",
    "the simulator shrinks the same pages and parts by another limit or an option":
        "kCollectionPartBytes kReadPageBytes",
    "a divisor on the path of every request": "kGetsPerCountedSeek deadline_wheel.kBuckets",
}


def find_fixed_limits(tree: SourceTree) -> Iterator[Finding]:
    fixed = set(" ".join(FIXED.values()).split())
    for file in tree.cpp:
        if not file.path.startswith(SIMULATED) or file.path.startswith(NOT_SIMULATED):
            continue
        stem = pathlib.PurePath(file.path).stem
        for line, match in file.matches_in_code(NUMBER):
            name = match.group(1)
            if not NO_LIMIT.search(name) and fixed.isdisjoint((name, f"{stem}.{name}")):
                yield file.finding(line, f"{name}: define it with FLOTILLA_LIMIT, or list it under "
                                   "its reason in tests/tidy/limits.py")


CHECKS = [
    Check(
        "the simulator can shrink the limits of the code that it runs",
        find_fixed_limits,
        bad=[
            {"kv/a.cc": "constexpr size_t kMaxBytes = 1 << 20;\n"},
            {"node/a.h": "static constexpr std::chrono::seconds kPatience{3};\n"},
        ],
        good=[
            {"kv/a.cc": "FLOTILLA_LIMIT(size_t, kMaxBytes, 1 << 20, 1);\n"},
            {"kv/a.cc": "constexpr size_t kCrcOffset = 4;\nconstexpr int kSlotCount = 16384;\n"},
            {"server/core/open_watches.h": "constexpr size_t kMaxBytes = 1 << 20;\n"},
            {"client/shell/a.cc": "constexpr size_t kMaxBytes = 1 << 20;\n"},
        ],
    ),
]
