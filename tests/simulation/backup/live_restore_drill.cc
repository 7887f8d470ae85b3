#include "tests/simulation/backup/live_restore_drill.h"

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "backup/key_writer.h"
#include "backup/live_restore.h"
#include "tests/simulation/backup/served_check.h"

namespace flotilla::simulation {

namespace {

using RedisReplies = std::vector<std::string>;

constexpr const char* kRivalValue = "live";

// It is also the restore's port, so that the other client can act between any two of its calls.
class LiveRestoreDrill final : private backup::KeyPort {
 public:
  LiveRestoreDrill(FaultyCluster& target, BackupTool& tool, const WriteLedger& ledger,
                   const Transfers& transfers, const DirJudge::Choice& choice)
      : target_(target),
        tool_(tool),
        ledger_(ledger),
        transfers_(transfers),
        bounds_(choice.bounds),
        random_(target.run().world.Stream("live restore")),
        options_{.time = choice.time, .database = 0, .now = [&target] {
                   return target.true_clock().WallNow();
                 }} {
    // The restored keys have new versions.
    bounds_.has_only_applied = false;
    options_.prefix = random_.Pick<std::string>({"", "", "h"});
    // Keys have at most 64 bytes. The long prefix leaves no room for a temporary key's suffix.
    options_.new_prefix = random_.Pick<std::string>(
        {options_.prefix, options_.prefix, "undo/", "{tag}", std::string(55, 'x')});
    if (random_.Chance(1, 16)) options_.new_prefix = std::string(64, 'x');
    writing_.overwrite = random_.Chance(1, 3);
    if (random_.Chance(3, 4)) writing_.part_bytes = random_.Between(1, 120);
    for (const std::string& key : ledger.keys()) {
      if (!key.starts_with(options_.prefix)) continue;
      sources_[options_.new_prefix + key.substr(options_.prefix.size())] = key;
    }
    if (!options_.prefix.empty()) return;
    for (const std::string& key : Transfers::Keys()) accounts_.insert(options_.new_prefix + key);
  }

  void Run() {
    const bool is_too_long = options_.new_prefix.size() == 64;
    std::optional<backup::LiveRestoreProgress> expected;
    if (!is_too_long && random_.Chance(1, 4)) expected = RepeatRestore(/*dry_run=*/true);
    if (!written_.empty()) return Fail("a dry run has written " + *written_.begin());
    attempts_ = 0;
    const std::optional<backup::LiveRestoreProgress> done = RepeatRestore(/*dry_run=*/false);
    if (is_too_long && !written_.empty())
      return Fail("a key that is too long was not refused first");
    if (is_too_long || !done.has_value()) return;
    if (expected.has_value() && (expected->restored != done->restored + done->skipped ||
                                 expected->expired != done->expired)) {
      return Fail("the dry run has counted other keys");
    }
    while (target_.has_faults()) target_.RunFor(std::chrono::milliseconds(100));
    CheckKeys(*done);
    CheckTemporaryKeys();
  }

 private:
  void Fail(const std::string& what) { target_.record().Fail("live restore: " + what); }

  std::optional<backup::LiveRestoreProgress> RepeatRestore(bool dry_run) {
    options_.dry_run = dry_run;
    absl::StatusOr<backup::LiveRestoreProgress> done;
    target_.Repeat("the live restore does not end", [&] {
      ++attempts_;
      const bool dies = target_.has_faults() && random_.Chance(1, 3);
      calls_left_ = dies ? random_.Below(20) : UINT64_MAX;
      backup::KeyWriter writer(*this, random_.Split(), writing_);
      done = tool_.RestoreLive(target_, writer, options_);
      const absl::Status& why = done.status();
      if (absl::IsUnavailable(why) || absl::IsAborted(why)) return false;
      const bool is_refused = absl::IsInvalidArgument(why) && options_.new_prefix.size() == 64;
      if (!why.ok() && !is_refused) Fail("it fails: " + why.ToString());
      return true;
    });
    return done.ok() ? std::optional(*done) : std::nullopt;
  }

  // --- The port. ---

  static backup::Pending<RedisReplies> Ready(absl::StatusOr<RedisReplies> replies) {
    return [replies = std::move(replies)] { return replies; };
  }

  bool ToolIsAlive() {
    if (target_.has_faults()) target_.RunFor(random_.Exponential(std::chrono::milliseconds(30)));
    if (calls_left_ == 0) return false;
    --calls_left_;
    return true;
  }

  backup::Pending<RedisReplies> Write(kv::redis::Call call) override {
    if (!ToolIsAlive()) return Ready(absl::UnavailableError("the process has died"));
    const std::string key = *call.FirstKey();
    call.ListKeys([this](const kv::KeyUse& use) { written_.emplace(use.key); });
    if (sources_.contains(key)) {
      if (random_.Chance(1, 4)) WriteAsRival(key);
    } else if (!accounts_.contains(key) && target_.has_faults() && random_.Chance(1, 15)) {
      // An operator deletes the prefix once more, and with it the temporary key.
      (void)RunInSession({.commands = {{"del", key}}}, FaultyCluster::kLivenessLimit);
    }
    if (call.commands.back()[0] == "del" && call.commands.size() > 1) {
      target_.record().Mark("backup.live_hash_in_parts");
    }
    return Ready(RunInSession(call, std::chrono::seconds(3)));
  }

  backup::Pending<RedisReplies> Read(kv::redis::Words command) override {
    const kv::redis::ReadCall read{{.commands = {std::move(command)}}};
    for (int tries = 0; tries < 20 && ToolIsAlive(); ++tries) {
      const node::ReadReply reply = target_.Read(target_.AnyNode(), {.operation = read});
      if (reply.error.code == absl::StatusCode::kInvalidArgument) {
        return Ready(absl::InvalidArgumentError(reply.error.message));
      }
      if (reply.error.ok() && !reply.result.wrong_shard) {
        return Ready(RedisReplies{reply.result.rows.at(0)->value});
      }
    }
    return Ready(absl::UnavailableError("no answer"));
  }

  std::optional<kv::SessionToken> OpenSessionFor(const std::string& key) {
    const NodeIndex node = target_.AnyNode();
    const std::optional<ShardId> shard =
        target_.Call<ShardId>(node, [key](node::Node& asked, const auto& done) {
          done(asked.RouteOf(sharding::SlotOf(key)).shard);
        });
    if (!shard.has_value() || shard->is_none()) return std::nullopt;
    const node::WriteReply reply = target_.Write(node, {.operation = kv::OpenSession()}, *shard);
    if (!reply.error.ok()) return std::nullopt;
    return kv::DecodeSessionToken(reply.result.session_token).value();
  }

  // Retries as the client library does. A write that runs out of time may still take effect.
  absl::StatusOr<RedisReplies> RunInSession(const kv::redis::Call& call, Duration timeout) {
    kv::Command command{.operation = call};
    command.identity.sequence = 1;
    std::optional<kv::SessionToken>& session = command.identity.session;
    const Duration end = target_.now() + timeout;
    for (; target_.now() < end && !target_.failed();
         target_.RunFor(std::chrono::milliseconds(20))) {
      if (!session.has_value()) session = OpenSessionFor(*call.FirstKey());
      if (!session.has_value()) continue;
      const node::WriteReply reply = target_.Write(target_.AnyNode(), command);
      if (reply.error.reason == node::Reason::kSessionOfParent) session.reset();
      if (reply.error.code == absl::StatusCode::kInvalidArgument) {
        return absl::InvalidArgumentError(reply.error.message);
      }
      if (!reply.error.ok()) continue;
      if (reply.result.code != kv::ResultCode::kOk) {
        // The server's codec reports a command that the shard finds invalid in the same way.
        const bool is_invalid = reply.result.code == kv::ResultCode::kInvalid;
        return absl::Status(
            is_invalid ? absl::StatusCode::kInvalidArgument : absl::StatusCode::kInternal,
            std::string(kv::ToString(reply.result.code)));
      }
      RedisReplies replies;
      for (const kv::CommandResult& one : reply.result.nested) replies.push_back(one.value.value());
      return replies;
    }
    return absl::UnavailableError("no answer");
  }

  // It writes only an absent key, so its success proves that the restore came later.
  void WriteAsRival(const std::string& key) {
    const absl::StatusOr<RedisReplies> replies =
        RunInSession({.commands = {{"set", key, kRivalValue}}, .watched = {{key, 0}}},
                     FaultyCluster::kLivenessLimit);
    if (!replies.ok()) return target_.record().Fail("liveness: " + key + " cannot be written");
    if (!replies->empty()) rivals_.insert(key);
  }

  // --- The checks. ---

  void CheckKeys(const backup::LiveRestoreProgress& counted) {
    backup::LiveRestoreProgress found;
    for (const auto& [key, source] : sources_) {
      std::optional<FoundKey> read;
      const auto is_read = [&, &name = key] {
        return (read = ReadServedKey(target_, name)).has_value();
      };
      if (!target_.Repeat(key + " cannot be read, or does not expire", is_read)) return;
      // The other client writes only keys that the restore was about to write.
      const bool keeps_rival = rivals_.contains(key) && !writing_.overwrite;
      if (keeps_rival != (read->contents.value == kRivalValue)) {
        return Fail(key + (keeps_rival ? " was overwritten" : " was not overwritten"));
      }
      if (keeps_rival) {
        ++found.skipped;
        continue;
      }
      if (read->contents.exists()) ++found.restored;
      if (rivals_.contains(key)) ++found.overwritten;
      CheckRestoredKey(source, *read);
    }
    if (!accounts_.empty()) {
      const Transfers::Values values = transfers_.Read(target_, options_.new_prefix);
      const std::string wrong = transfers_.Judge(values, bounds_);
      if (!wrong.empty()) return Fail(wrong);
      found.restored += values.size();
    }
    if (counted.expired > 0) target_.record().Mark("backup.live_key_expired");
    if (found.skipped > 0) target_.record().Mark("backup.live_key_skipped");
    if (attempts_ > 1) return target_.record().Mark("backup.live_restore_resumed");
    if (counted.restored != found.restored || counted.skipped != found.skipped ||
        counted.overwritten != found.overwritten) {
      Fail(absl::StrCat("it counts ", counted.restored, " restored, ", counted.overwritten,
                        " overwritten and ", counted.skipped, " skipped keys, instead of ",
                        found.restored, ", ", found.overwritten, " and ", found.skipped));
    }
  }

  void CheckRestoredKey(const std::string& source, const FoundKey& found) {
    const std::string wrong = ledger_.Judge(source, found, bounds_);
    if (!wrong.empty()) return Fail(wrong);
    if (found.expire_unix_ms == 0) return;
    const std::chrono::milliseconds left(static_cast<int64_t>(
        found.expire_unix_ms - kv::UnixMillis(target_.true_clock().WallNow())));
    const std::chrono::milliseconds error = left - (WriteLedger::kLongTtl - kLiveRestoreDelay);
    if (std::chrono::abs(error) > kLiveRestoreDelay / 2) {
      Fail(absl::StrCat(source, " has ", left.count(), " ms to live"));
    }
  }

  void CheckTemporaryKeys() {
    for (const std::string& key : written_) {
      if (sources_.contains(key) || accounts_.contains(key)) continue;
      node::ReadReply got;
      const auto is_read = [&] {
        got = target_.Read(target_.AnyNode(), {.operation = kv::Get{key}});
        return got.error.code == absl::StatusCode::kInvalidArgument ||
               (got.error.ok() && !got.result.wrong_shard);
      };
      if (!target_.Repeat(key + " cannot be read", is_read) || got.result.rows.empty()) continue;
      if (attempts_ == 1 || got.result.rows.front()->expire_unix_ms == 0) {
        return Fail(key + " is left behind");
      }
    }
  }

  FaultyCluster& target_;
  BackupTool& tool_;
  const WriteLedger& ledger_;
  const Transfers& transfers_;
  CopyBounds bounds_;
  Random random_;
  backup::LiveRestoreOptions options_;
  backup::KeyWriterOptions writing_;
  std::map<std::string, std::string> sources_;  // the ledger's key for each key to restore
  std::set<std::string> accounts_;              // the keys of transfers to restore
  std::set<std::string> written_;               // all keys in the restore's writes
  std::set<std::string> rivals_;                // the keys that the other client has created
  uint64_t attempts_ = 0;
  uint64_t calls_left_ = 0;
};

}  // namespace

void RestoreLiveAndCheck(FaultyCluster& target, BackupTool& tool, const WriteLedger& ledger,
                         const Transfers& transfers, const DirJudge::Choice& choice) {
  LiveRestoreDrill(target, tool, ledger, transfers, choice).Run();
}

}  // namespace flotilla::simulation
