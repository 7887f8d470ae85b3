// Keys and values are bytes. These functions carry them through JSON, URLs and text fields.

export const fromText = (text) => new TextEncoder().encode(text);
export const fromBase64 = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
export const toBase64 = (bytes) => btoa(Array.from(bytes, (b) => String.fromCharCode(b)).join(""));
export const fromJson = (field) =>
  typeof field === "string" ? fromText(field) : fromBase64(field.base64);

const inHex = (bytes, mark) =>
  Array.from(bytes, (byte) => mark + byte.toString(16).padStart(2, "0")).join("");

export const forUrl = (bytes) => inHex(bytes, "%");

// Writes a key from JSON so that no two look alike: invisible characters become \xNN.
export function escapeKey(field) {
  const isText = typeof field === "string";
  const text = isText ? field : atob(field.base64);
  return text.replace(isText ? /[\\\p{C}]/gu : /[^ -[\]-~]/g, (c) => {
    if (c === "\\") return "\\\\";
    return inHex(isText ? fromText(c) : [c.charCodeAt(0)], "\\x");
  });
}

export function unescapeKey(text) {
  // The escapes are at the odd places.
  const parts = text.split(/(\\\\|\\x[0-9a-fA-F]{2})/).map((part, i) => {
    if (i % 2 === 0) return [...fromText(part)];
    return part === "\\\\" ? 0x5c : parseInt(part.slice(2), 16);
  });
  return Uint8Array.from(parts.flat());
}

// A text field would change carriage returns, and hide other control characters.
export const fitsTextField = (field) =>
  typeof field === "string" && !/[\0-\x08\v-\x1f]/.test(field);

export const sizeOfJson = (field) => (typeof field === "string" ? fromText(field).length
  : Math.floor((field.base64.replace(/=?=$/, "").length * 3) / 4));

// The beginning of a value from JSON, escaped like a key.
export function preview(field) {
  // A multiple of four, so that base64 can be cut there.
  const characters = 200;
  const whole = field.base64 ?? field;
  const start = whole.slice(0, characters);
  return escapeKey(typeof field === "string" ? start.toWellFormed() : {base64: start}) +
    (whole.length > characters ? "…" : "");
}
