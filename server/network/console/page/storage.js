// What the page keeps across a reload. A browser may forbid storage, and then nothing is kept.

// `area` is "localStorage", or "sessionStorage", which belongs to one tab and ends with it.
function stored(area, name) {
  const attempt = (use) => {
    try {
      return use(window[area]);
    } catch {
      return null;
    }
  };
  return {
    get: () => attempt((storage) => storage.getItem(name)),
    set: (text) => attempt((storage) => storage.setItem(name, text)),
    clear: () => attempt((storage) => storage.removeItem(name)),
  };
}

export const storedTheme = stored("localStorage", "theme");
// The node issues the ticket after a login. The password itself is never stored.
export const storedTicket = stored("sessionStorage", "ticket");
export const storedSamples = stored("sessionStorage", "samples");
