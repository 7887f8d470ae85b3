"""Sends that the transport refuses."""

from mutants import mutant

MUTANTS = [
    mutant("sent_writes_are_taken_for_unsent",
           "A refused envelope also counts for the forwarded requests that left before it.",
           "node/peer/outbox.cc",
           "leaving.requests.end());\n  }\n  leaving.requests.clear();\n",
           "leaving.requests.end());\n    leaving.requests.clear();\n  }\n"),
    mutant("unsent_write_waits_for_its_deadline",
           "A node awaits the answer to a forwarded write that its transport has refused.",
           "node/peer/outbox.cc",
           "  if (const auto* write = std::get_if<ForwardedWrite>(&item)) "
           "leaving.requests.push_back(write->id);\n",
           "",
           expected=("its transport has refused",)),
]
