// Numbers as people read them.

const short = new Intl.NumberFormat("en", {notation: "compact", maximumSignificantDigits: 3});
const rounded = (value) => Number(value.toPrecision(3));

export const count = (value) => short.format(value < 10 ? value.toFixed(1) : Math.round(value));
export const plural = (number, word) => `${number} ${word}${number === 1 ? "" : "s"}`;
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);
export const clock = (time) => new Date(time).toLocaleTimeString("en-GB");

export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(bytes || 1) / 10), units.length - 1);
  return `${rounded(bytes / 1024 ** power)} ${units[power]}`;
}

export function duration(ms) {
  if (ms < 1000) return `${rounded(ms)} ms`;
  if (ms < 120e3) return `${rounded(ms / 1000)} s`;
  if (ms < 7200e3) return `${Math.round(ms / 60e3)} min`;
  return ms < 172800e3 ? `${Math.round(ms / 3600e3)} h` : `${Math.round(ms / 86400e3)} days`;
}

// The class that gives a node its colour in all views.
export const hueOf = (nodeId) => `hue-${(nodeId - 1) % 6}`;
