// What the views of hot keys and of coordination share. Their lists name keys, so each view asks
// for them separately, and only while it is open.

import {call} from "./api.js";
import {escapeKey, preview} from "./bytes.js";
import {html} from "./dom.js";
import {capital} from "./format.js";

export class Listing {
  #draw;
  #pauseMs;
  // The replies to an earlier path or user are dropped when they arrive.
  #current = null;

  // `draw` gets each reply, and null while there is none.
  constructor(draw, pauseMs) {
    this.#draw = draw;
    this.#pauseMs = pauseMs;
  }

  async refresh(path) {
    if (this.#current?.path !== path) {
      this.forget();
      this.#current = {path, due: 0};
    }
    const mine = this.#current;
    if (performance.now() < mine.due) return;
    mine.due = Infinity;
    const reply = await call(path);
    if (mine !== this.#current) return;
    // A denial is not repeated, because each one is a line in the audit log.
    if (reply.status !== 403) mine.due = performance.now() + this.#pauseMs;
    this.#draw(reply);
  }

  forget() {
    this.#current = null;
    this.#draw(null);
  }
}

// A long key is shortened, and is whole in the tooltip.
export const keyText = (key) => html("code.key", {title: escapeKey(key)}, preview(key));

// Says why there is no list, or returns "".
export function obstacleOf(reply) {
  if (reply === null) return "Loading…";
  return reply.error ? `${capital(reply.error.message)}.` : "";
}

// The rows of a list, after the reasons why it is incomplete. `command` lists more.
export function rowsOf({items, has_more: hasMore, failures}, row, {none, command}) {
  return [
    failures.map((why) => html("li.complaint", `The list is incomplete: ${why}.`)),
    hasMore && html("li.muted", html("span", `Showing only the first ${items.length}. `,
      "For more, run ", html("code", `flotilla ${command}`), ".")),
    items.length + failures.length === 0 && !hasMore && html("li.muted", none),
    items.map(row)];
}
