// Calls the node that has served this page.

import {forUrl, fromText, toBase64} from "./bytes.js";
import {storedTicket} from "./storage.js";

// The password lives in memory only. After a reload, the node's ticket takes its place.
let authorization = storedTicket.get() && `Bearer ${storedTicket.get()}`;

export const hasCredentials = () => Boolean(authorization);
export const usesTicket = () => hasCredentials() && authorization.startsWith("Bearer ");

export function signIn(user, secret) {
  authorization = `Basic ${toBase64(fromText(`${user}:${secret}`))}`;
}

// Resolves to the JSON of the reply with its `status`. A failure has `error`, as the API gives it.
// Status 0 means that the node did not answer.
export async function call(path, {method = "GET", headers = {}, body, patience = 15000} = {}) {
  const all = {...headers, "X-Requested-With": "console", ...(authorization && {authorization})};
  const signal = AbortSignal.timeout(patience);
  try {
    const reply = await fetch(`v1/${path}`, {method, headers: all, body, signal});
    return {...(await reply.json()), status: reply.status, etag: reply.headers.get("ETag")};
  } catch {
    const message = signal.aborted ? `no answer within ${patience / 1000} s` : "no connection";
    return {status: 0, error: {message, outcome: method === "GET" ? undefined : "UNKNOWN"}};
  }
}

// The key goes into the query, because a browser would shorten a path with ".." in it.
export const pathOfKey = (key) => `keys?key=${forUrl(key)}`;
