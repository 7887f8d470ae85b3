// Appends every change under a prefix to a file exactly once, however often it is killed.
//
//   change_feed PREFIX FILE
//
// FILE.position holds a length of FILE and the cursor that belongs to it. Whatever FILE has beyond
// that length is from an unfinished batch, which the next run cuts off and receives again.
#include <fcntl.h>
#include <flotilla/client.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iomanip>
#include <iostream>
#include <sstream>
#include <string>
#include <system_error>

namespace {

using flotilla::Status;
using flotilla::StatusCode;
using flotilla::WatchEvent;

struct Position {
  off_t length = 0;
  std::string cursor;
};

Status FileError(const std::string& name) {
  return Status(StatusCode::kInternal, name + ": " + std::generic_category().message(errno));
}

bool WriteAndSync(int file, const std::string& bytes) {
  for (size_t done = 0; done < bytes.size();) {
    const ssize_t written = write(file, bytes.data() + done, bytes.size() - done);
    if (written < 0) return false;
    done += static_cast<size_t>(written);
  }
  return fsync(file) == 0;
}

// The rename replaces the length and the cursor together.
bool Save(const std::string& name, const Position& position) {
  std::ostringstream text;
  text << position.length << " " << std::quoted(position.cursor);
  const std::string draft = name + ".new";
  const int file = open(draft.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0666);
  if (file < 0) return false;
  const bool is_written = WriteAndSync(file, text.str());
  close(file);
  if (!is_written || std::rename(draft.c_str(), name.c_str()) != 0) return false;
  const int directory = open(std::filesystem::absolute(name).parent_path().c_str(), O_RDONLY);
  const bool is_synced = fsync(directory) == 0;
  close(directory);
  return is_synced;
}

// Keys and values may hold any bytes, and must not break the lines.
std::string Escaped(const std::string& bytes) {
  std::string text;
  for (const char c : bytes) {
    text += c == '\n' ? "\\n" : c == '\t' ? "\\t" : c == '\\' ? "\\\\" : std::string(1, c);
  }
  return text;
}

std::string LineOf(const WatchEvent& event) {
  const std::string key = Escaped(event.entry.key);
  if (event.type == WatchEvent::Type::kDelete) return "DELETE\t" + key + "\n";
  if (event.type == WatchEvent::Type::kExpire) return "EXPIRE\t" + key + "\n";
  return "PUT\t" + key + "\t" + Escaped(event.entry.value) + "\n";
}

Status Feed(flotilla::KvClient& client, const std::string& prefix, const std::string& name) {
  // The file stays open and locked until the process ends, which keeps a second run out.
  const int file = open(name.c_str(), O_WRONLY | O_CREAT | O_APPEND, 0666);
  if (file < 0 || flock(file, LOCK_EX | LOCK_NB) != 0) return FileError(name);
  const std::string position_file = name + ".position";
  Position position;
  std::ifstream saved(position_file);
  const off_t size = lseek(file, 0, SEEK_END);
  const bool is_new = !saved.is_open() && size == 0;
  saved >> position.length >> std::quoted(position.cursor);
  if (!is_new && (!saved || position.length > size)) {
    return Status(StatusCode::kDataLoss, position_file + " does not match " + name);
  }
  // Without a position, a file that a killed first run has written would look like a stranger's.
  if (is_new && !Save(position_file, position)) return FileError(position_file);

  if (ftruncate(file, position.length) != 0) return FileError(name);
  flotilla::WatchOptions options;
  options.cursor = position.cursor;
  for (auto& batch : client.Watch(flotilla::KeyRange::Prefix(prefix), options)) {
    if (!batch.ok()) return batch.status();
    std::string lines;
    for (const WatchEvent& event : batch->events) lines += LineOf(event);
    // The lines reach the disk first, so the position never counts any that are missing.
    if (!WriteAndSync(file, lines)) return FileError(name);
    const bool is_first = position.cursor.empty();
    position = {position.length + static_cast<off_t>(lines.size()), batch->cursor};
    if (!Save(position_file, position)) return FileError(position_file);
    if (is_first) std::cout << "started\n" << std::flush;
  }
  return {};
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) {
    std::cerr << "usage: change_feed PREFIX FILE\n";
    return 2;
  }
  const char* endpoints = std::getenv("FLOTILLA_ENDPOINTS");
  auto client = flotilla::Client::Connect(endpoints ? endpoints : "localhost:6170");
  const Status status = client.ok() ? Feed(**client, argv[1], argv[2]) : client.status();
  std::cerr << "error: " << status << "\n";
  return 1;
}
