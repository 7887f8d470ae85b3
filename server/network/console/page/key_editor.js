// Shows one key, and changes it. Every write is conditional, so it never undoes somebody else's.

import {call, pathOfKey} from "./api.js";
import * as bytes from "./bytes.js";
import {byId} from "./dom.js";
import {capital} from "./format.js";

const dialog = byId("editor");
const form = dialog.querySelector("form");
const fields = form.elements;
// The key in the dialog: its `etag` unless it is new, `isLeased`, and whom to tell of a change.
let edit = null;

const complain = (text) => (form.querySelector(".complaint").textContent = text);

function open(title, key, state) {
  edit = state;
  form.reset();
  complain("");
  byId("editor-title").textContent = title;
  fields.key.value = key;
  fields.key.readOnly = Boolean(edit.etag);
  fields.save.disabled = fields.value.disabled = false;
  fields.ttl.disabled = Boolean(edit.isLeased);
  byId("editor-lease").hidden = !edit.isLeased;
  fields.remove.hidden = !edit.etag;
  fields.remove.textContent = "Delete";
  dialog.showModal();
}

export function newKey(prefix, onChange) {
  open("New key", prefix, {onChange});
}

// Takes the key as JSON has it. Resolves to the error if the key cannot be read.
export async function editKey(key, onChange) {
  const entry = await call(pathOfKey(bytes.fromJson(key)));
  if (entry.error) return entry.error;
  open(`Version ${entry.version}`, bytes.escapeKey(key),
    {etag: entry.etag, isLeased: entry.is_leased, onChange});
  // A put without a TTL would remove the expiry time.
  if (entry.expire_time_ms) {
    fields.ttl.value = `${Math.max(1, Math.round((entry.expire_time_ms - Date.now()) / 1000))}s`;
  }
  if (entry.is_hash) {
    fields.save.disabled = fields.value.disabled = true;
    fields.value.value =
      `This key holds a Redis ${entry.value_type}. Use the Redis port to read it.`;
  } else if (bytes.fitsTextField(entry.value)) {
    fields.value.value = entry.value;
  } else {
    fields.encoding.value = "base64";
    fields.value.value = bytes.toBase64(bytes.fromJson(entry.value));
  }
  return undefined;
}

function explain({status, error}) {
  if (status === 412 && edit.etag) return "The key has changed meanwhile. Open it again.";
  const outcome = error.outcome === "NOT_APPLIED" ? "Nothing was changed."
    : "The write may have happened. Look at the key before you repeat it.";
  return `${capital(error.message)}. ${outcome}`;
}

async function write(method, query, body, success) {
  const mine = edit;
  if (mine.isWriting) return;
  mine.isWriting = true;
  const headers = mine.etag ? {"If-Match": mine.etag} : {"If-None-Match": "*"};
  const path = pathOfKey(bytes.unescapeKey(fields.key.value)) + query;
  const reply = await call(path, {method, headers, body});
  mine.isWriting = false;
  if (mine !== edit) return;
  if (reply.error) {
    // The outcome matters even to somebody who has closed the dialog.
    if (!dialog.open) dialog.showModal();
    complain(explain(reply));
    return;
  }
  dialog.close();
  mine.onChange(success);
}

form.addEventListener("submit", (event) => {
  event.preventDefault();
  let value;
  try {
    value = (fields.encoding.value === "text" ? bytes.fromText : bytes.fromBase64)(
      fields.value.value);
  } catch {
    complain("The value is not base64.");
    return;
  }
  // Any other put would detach the key from its lease.
  const ttl = edit.isLeased ? "keep" : fields.ttl.value.trim();
  write("PUT", ttl && `&ttl=${encodeURIComponent(ttl)}`, value, "Saved.");
});

fields.remove.addEventListener("click", () => {
  if (edit.meansToDelete) write("DELETE", "", undefined, "Deleted.");
  edit.meansToDelete = true;
  fields.remove.textContent = "Really delete";
});
fields.close.addEventListener("click", () => dialog.close());
