<?php
// Laravel's operations on many jobs. One script moves all that are due, or whose worker has died.
require "Illuminate/Queue/autoload.php";
require "Illuminate/Redis/autoload.php";

$jobs = (int) $argv[2];
$app = new Illuminate\Container\Container;
$url = parse_url($argv[1]);
$url["database"] = (int) ltrim($url["path"] ?? "", "/");
$redis = new Illuminate\Redis\RedisManager($app, "phpredis", ["default" => ["host" => $url["host"], "port" => $url["port"], "database" => $url["database"]]]);
$queue = new class($redis) extends Illuminate\Queue\RedisQueue {
    // Adding them one by one would take a minute.
    public function addOverdue($set, $count) {
        for ($left = $count; $left > 0; $left -= 500) {
            $words = [];
            for ($n = min($left, 500); $n > 0; $n--) {
                array_push($words, 1, $this->createPayload("Mail", "default", [str_repeat("x", 600)]));
            }
            $this->getConnection()->client()->zAdd("queues:default:$set", ...$words);
        }
    }
};
$queue->setContainer($app);
$store = $redis->connection()->client();

function report($name, $wanted, $operation) {
    global $store;
    $began = microtime(true);
    $operation();
    $seconds = microtime(true) - $began;
    // The library does not report a script that has failed.
    if ($store->getLastError() !== null) throw new Exception("$name: {$store->getLastError()}");
    $ids = [];
    for ($at = 0; $page = $store->lRange("queues:default", $at, $at + 999); $at += 1000) {
        foreach ($page as $job) $ids[json_decode($job)->id] = true;
    }
    printf("%s\t%d\t%d\t%.2f\n", $name, $wanted, count($ids), $seconds);
}

for ($part = 1; $part <= 3; $part++) {
    report("enqueue", $part * $jobs, fn() => $queue->bulk(array_fill(0, $jobs, "Mail"), [str_repeat("x", 600)]));
}
// Each pop takes one job.
$queue->addOverdue("delayed", $jobs);
report("fall due", 4 * $jobs - 1, fn() => $queue->pop()->delete());
$queue->addOverdue("reserved", $jobs);
report("retry", 5 * $jobs - 2, fn() => $queue->pop()->delete());
report("empty", 0, fn() => $queue->clear("default"));
