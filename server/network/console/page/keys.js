// The key browser: lists the keys of a prefix, page by page.

import {call} from "./api.js";
import {escapeKey, forUrl, preview, sizeOfJson, unescapeKey} from "./bytes.js";
import {byId, html} from "./dom.js";
import {capital, duration, plural, size} from "./format.js";
import {editKey, newKey} from "./key_editor.js";

const PAGE_KEYS = 50;

const search = byId("key-search");
const list = byId("key-list");
// The listing on display. The pages of an earlier one are dropped when they arrive.
let listing = null;

const say = (text) => (byId("key-status").textContent = text);

async function afterChange(message) {
  // The button that had the focus goes with the list.
  search.elements.prefix.focus();
  await beginListing();
  say(`${message} ${byId("key-status").textContent}`);
}

function row(entry) {
  const open = html("button", {type: "button"}, escapeKey(entry.key));
  open.addEventListener("click", async () => {
    const error = await editKey(entry.key, afterChange);
    if (error) say(`${capital(error.message)}.`);
  });
  const left = entry.expire_time_ms && duration(Math.max(0, entry.expire_time_ms - Date.now()));
  const facts = [entry.is_hash ? `Redis ${entry.value_type}` : size(sizeOfJson(entry.value)),
    entry.is_leased && "leased", left && `expires in ${left}`, `v${entry.version}`];
  return html("li", open, html("span.muted", facts.filter(Boolean).join(" · ")),
    entry.value && html("code.wide", preview(entry.value)));
}

// Returns the first row that it has added.
async function loadPage() {
  const mine = listing;
  if (mine.isLoading) return undefined;
  mine.isLoading = true;
  say("Loading…");
  const page = await call(`keys?limit=${PAGE_KEYS}&prefix=${mine.prefix}&page_token=${mine.token}`);
  mine.isLoading = false;
  if (mine !== listing) return undefined;
  if (page.error) {
    say(`The keys cannot be listed: ${page.error.message}.`);
    return undefined;
  }
  mine.token = page.next_page_token;
  if (page.keys.length === 0 && mine.token) return loadPage();
  const rows = page.keys.map(row);
  list.append(...rows);
  byId("key-more").hidden = !mine.token;
  say(`${plural(list.children.length, "key")}${mine.token ? " so far" : ""}.`);
  return rows[0];
}

function beginListing() {
  listing = {prefix: forUrl(unescapeKey(search.elements.prefix.value)), token: ""};
  list.replaceChildren();
  byId("key-more").hidden = true;
  return loadPage();
}

export function showKeys(cluster) {
  byId("keys-off").hidden = cluster.serves_keys;
  byId("keys-on").hidden = !cluster.serves_keys;
  if (cluster.serves_keys && listing === null) beginListing();
}

// The next user may have other rights.
export function forgetKeys() {
  listing = null;
  list.replaceChildren();
  byId("editor").close();
}

search.addEventListener("submit", (event) => {
  event.preventDefault();
  beginListing();
});
byId("key-more").addEventListener("click", async () => (await loadPage())?.firstChild.focus());
byId("key-new").addEventListener("click", () => newKey(search.elements.prefix.value, afterChange));
