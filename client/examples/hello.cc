// A first program (docs/client.md). `value()` ends the program with the error if a call has failed.
#include <flotilla/client.h>

#include <cstdlib>
#include <iostream>

int main() {
  const char* endpoints = std::getenv("FLOTILLA_ENDPOINTS");
  auto client = flotilla::Client::Connect(endpoints ? endpoints : "localhost:6170").value();
  auto greeting = client->Get("greeting").value();
  auto visits = client->Increment("visits").value();
  std::cout << greeting.value << ", visitor " << visits.value << "\n";
}
