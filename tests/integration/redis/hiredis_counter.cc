// Increments one key through hiredis, in pipelines, until it is stopped. Ends at a wrong count.
#include <hiredis/hiredis.h>

#include <cstdio>
#include <string>

int main(int argc, char** argv) {
  constexpr int kPipeline = 8;
  if (argc != 3) return 2;
  redisContext* connection = redisConnect("127.0.0.1", std::stoi(argv[1]));
  for (int count = 0;; ++count) {
    for (int i = 0; count % kPipeline == 0 && i < kPipeline; ++i)
      redisAppendCommand(connection, "INCR %s", argv[2]);
    void* reply = nullptr;
    if (redisGetReply(connection, &reply) != REDIS_OK ||
        static_cast<redisReply*>(reply)->integer != count + 1) {
      std::fprintf(stderr, "a wrong reply after %d\n", count);
      return 1;
    }
    freeReplyObject(reply);
  }
}
