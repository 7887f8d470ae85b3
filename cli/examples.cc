#include "cli/examples.h"

#include <iterator>
#include <vector>

namespace flotilla::cli {

namespace {

constexpr std::string_view kTxnExample = R"(flotilla txn '{
  "if": [{"key": "{job}lock", "absent": true}],
  "then": [{"put": "{job}lock", "value": "me", "ttl": "30s"},
           {"increment": "{job}runs", "by": 1}],
  "else": [{"append": "{job}log", "value": "busy"}]}')";

constexpr Example kDataExamples[] = {
    {"", "flotilla put greeting hello"},
    {"", "flotilla --endpoints db1:6170,db2:6170 get greeting"},
    {"", "flotilla --certs certs --user ada cluster health"},
    {"get", "flotilla get greeting"},
    {"get", "flotilla get logo -o raw > logo.png", "Save a binary value"},
    {"mget", "flotilla mget user/1 user/2 user/3"},
    {"scan", "flotilla scan --prefix user/"},
    {"scan", "flotilla scan --prefix log/ --reverse --limit 10", "The last ten keys of a prefix"},
    {"scan", "flotilla scan account/ --snapshot", "All accounts as they were at one moment"},
    {"locate", "flotilla locate greeting"},
    {"put", "flotilla put greeting hello"},
    {"put", "flotilla put session/42 ada --ttl 30m", "The key expires in 30 minutes"},
    {"put", "flotilla put logo < logo.png", "Store a file"},
    {"put", "flotilla put -- flags -rf", "A value that begins with a dash"},
    {"append", "flotilla append greeting ', world'"},
    {"incr", "flotilla incr visits"},
    {"incr", "flotilla incr stock --by -3"},
    {"cas", "flotilla cas claim/report worker-1 --if-absent --ttl 30s",
     "Create a key only if it does not exist"},
    {"cas", "flotilla cas greeting hi --if-value hello"},
    {"cas", "flotilla cas high-score 420 --if 'number < 420'", "Only ever raise a number"},
    {"expire", "flotilla expire session/42 --ttl 30m", "Renew a session"},
    {"expire", "flotilla expire session/42 --never"},
    {"update", "flotilla update config 'jq -ce .retries=5'", "Change one field of a JSON value"},
    {"del", "flotilla del greeting"},
    {"del", "flotilla del claim/report --if-value worker-1", "Delete a key only if it is yours"},
    {"del", "flotilla del --prefix session/"},
    {"txn", R"(flotilla txn '{"then":[{"put":"a","value":"1"},{"put":"b","value":"2"}]}')",
     "Write two keys atomically"},
    {"txn", kTxnExample, "Take a lock and count it, or record that it was busy"},
    {"import", "flotilla import users.csv --dry-run", "Check a file without storing it"},
    {"import", "flotilla import users.csv --key-column id --value-column email"},
    {"export", "flotilla export users.jsonl --prefix user/"},
    {"export", "flotilla export all.jsonl --snapshot", "All keys as they were at one moment"},
    {"copy", "flotilla copy --from redis://cache:6379/0", "Copy a Redis database once"},
    {"copy", "flotilla copy --from etcd://etcd1,etcd2 --prefix app/ --follow"},
    {"copy", "flotilla copy --prefix app/ --finish", "Switch, after the writers have stopped"},
    {"copy", "flotilla copy --from flotilla://blue1 --verify"},
    {"help", "flotilla help shard split"},
    {"version", "flotilla version"},
};

constexpr Example kCoordinationExamples[] = {
    {"watch", "flotilla watch greeting"},
    {"watch", "flotilla watch --prefix config/ --initial", "List the keys, and then follow them"},
    {"watch", "flotilla watch --prefix order/ --cursor-file position",
     "Continue where the last run stopped"},
    {"lease grant", "flotilla lease grant services/a --ttl 10s"},
    {"lease put", "flotilla lease put 5c1e07a2 services/a 10.0.0.7:80"},
    {"lease keep-alive", "flotilla lease keep-alive 5c1e07a2"},
    {"lease ttl", "flotilla lease ttl 5c1e07a2"},
    {"lease revoke", "flotilla lease revoke 5c1e07a2"},
    {"lease list", "flotilla lease list --owner ada"},
    {"lease revoke-all", "flotilla lease revoke-all ada"},
    {"lock", "flotilla lock jobs/nightly -- ./run.sh --full"},
    {"lock", "flotilla lock jobs/nightly --no-wait -- ./run.sh",
     "Skip the job if it is running elsewhere"},
    {"elect", "flotilla elect scheduler host-a -- ./schedule.sh"},
    {"observe", "flotilla observe scheduler"},
    {"locks", "flotilla locks"},
    {"watches", "flotilla watches --owner ada"},
};

constexpr Example kClusterExamples[] = {
    {"cluster status", "flotilla cluster status"},
    {"cluster status", "flotilla cluster status --wait 30s",
     "Wait for a new cluster to become healthy"},
    {"cluster health", "flotilla cluster health"},
    {"cluster plan", "flotilla cluster plan"},
    {"cluster settings", "flotilla cluster settings"},
    {"cluster settings", "flotilla cluster settings --replicas 5",
     "Keep five replicas of each shard"},
    {"cluster upgrade", "flotilla cluster upgrade --check"},
    {"node list", "flotilla node list"},
    {"node drain", "flotilla node drain 4 --wait"},
    {"node serve", "flotilla node serve 4"},
    {"node remove", "flotilla node remove 4 --dry-run"},
    {"shard list", "flotilla shard list"},
    {"shard hot-keys", "flotilla shard hot-keys 1 --limit 5"},
    {"shard split", "flotilla shard split 1 --at 512"},
    {"shard scrub", "flotilla shard scrub"},
    {"shard transfer", "flotilla shard transfer 1 3", "Let node 3 lead shard 1"},
    {"shard add-replica", "flotilla shard add-replica 1 4", "Add a replica of shard 1 on node 4"},
    {"shard remove-replica", "flotilla shard remove-replica 1 2",
     "Remove the replica of shard 1 from node 2"},
    {"shard move", "flotilla shard move 1 2 4", "Move shard 1 from node 2 to node 4"},
    {"op list", "flotilla op list --all"},
    {"op watch", "flotilla op watch 17"},
    {"op show", "flotilla op show 17"},
    {"op cancel", "flotilla op cancel 17"},
    {"backup create", "flotilla backup create /backups/shop"},
    {"backup create", "flotilla backup create - | zstd > shop.tar.zst",
     "Write a compressed archive"},
    {"backup list", "flotilla backup list /backups/shop"},
    {"backup verify", "flotilla backup verify /backups/shop"},
    {"backup restore", "flotilla --endpoints new1:6170 backup restore /backups/shop",
     "Restore the latest state into a new cluster"},
    {"backup restore", "flotilla backup restore /backups/shop --at 2027-01-31T14:05:00Z"},
    {"backup restore",
     "flotilla backup restore /backups/shop --live --prefix user/ --at 2027-01-31T14:05:00Z",
     "Bring deleted keys back into a running cluster"},
    {"backup prune", "flotilla backup prune /backups/shop --keep-within 7d"},
    {"kept list", "flotilla kept list /var/lib/flotilla"},
    {"kept export", "flotilla kept export /var/lib/flotilla/kept/3-1 > shard3.jsonl"},
    {"kept diff", "flotilla kept diff /var/lib/flotilla/kept/3-1"},
    {"kept restore", "flotilla kept restore /var/lib/flotilla/kept/3-1",
     "Put back the keys that the cluster lacks"},
    {"kept discard", "flotilla kept discard /var/lib/flotilla/kept/3-1"},
    {"debug wal dump", "flotilla debug wal dump /var/lib/flotilla/log"},
    {"debug bundle", "flotilla debug bundle report.tar"},
    {"debug recover", "flotilla debug recover /var/lib/flotilla",
     "Report what a recovery would do"},
    {"debug recover", "flotilla debug recover /var/lib/flotilla --apply --lost 2,3",
     "Recover without nodes 2 and 3"},
};

constexpr Example kSecurityExamples[] = {
    {"cert ca", "flotilla cert ca"},
    {"cert node", "flotilla cert node 1 db1.example.org 10.0.0.1"},
    {"cert client", "flotilla cert client root"},
    {"auth status", "flotilla auth status"},
    {"auth enable", "flotilla --certs certs --user root auth enable"},
    {"auth disable", "flotilla --certs certs --user root auth disable"},
    {"user list", "flotilla user list"},
    {"user add", "flotilla user add ada --role shop"},
    {"user add", "flotilla user add root --role admin --no-password",
     "An administrator who logs in with a certificate"},
    {"user passwd", "flotilla user passwd ada"},
    {"user remove", "flotilla user remove ada"},
    {"user grant", "flotilla user grant ada shop reports"},
    {"user revoke", "flotilla user revoke ada reports"},
    {"user limit", "flotilla user limit ada --requests 5000 --stored 10GiB"},
    {"user token list", "flotilla user token list"},
    {"user token create", "flotilla user token create ada --ttl 90d"},
    {"user token revoke", "flotilla user token revoke ada 3"},
    {"role list", "flotilla role list"},
    {"role add", "flotilla role add shop --read shop/ --write shop/"},
    {"role remove", "flotilla role remove shop"},
    {"role grant", "flotilla role grant shop --read prices/"},
    {"role revoke", "flotilla role revoke shop --write shop/"},
};

}  // namespace

std::vector<Example> AllExamples() {
  std::vector<Example> all(std::begin(kDataExamples), std::end(kDataExamples));
  all.insert(all.end(), std::begin(kCoordinationExamples), std::end(kCoordinationExamples));
  all.insert(all.end(), std::begin(kClusterExamples), std::end(kClusterExamples));
  all.insert(all.end(), std::begin(kSecurityExamples), std::end(kSecurityExamples));
  return all;
}

}  // namespace flotilla::cli
