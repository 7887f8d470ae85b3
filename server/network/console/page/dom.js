// Builds and updates elements. A string always becomes text, so stored bytes are never markup.

export const byId = (id) => document.getElementById(id);

const present = (children) => children.flat(2).filter((child) => child || child === 0);

function fill(element, classes, children) {
  if (classes.length > 0) element.setAttribute("class", classes.join(" "));
  if (children[0]?.constructor === Object) {
    for (const [name, value] of Object.entries(children.shift())) element.setAttribute(name, value);
  }
  element.append(...present(children));
  return element;
}

// html("a.muted", {href: "#keys"}, "Keys"). Attributes are optional; false and "" are left out.
export function html(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  return fill(document.createElement(tag), classes, children);
}

export function svg(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), classes, children);
}

function update(old, fresh) {
  if (old.isEqualNode(fresh)) return;
  if (old.nodeName !== fresh.nodeName || old.nodeType === Node.TEXT_NODE) {
    old.replaceWith(fresh);
    return;
  }
  for (const name of old.getAttributeNames()) {
    if (!fresh.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const {name, value} of fresh.attributes) old.setAttribute(name, value);
  show(old, [...fresh.childNodes]);
}

// Changes only what differs, so that focus and selection survive a refresh. Event listeners of the
// new children are lost.
export function show(parent, ...children) {
  const old = [...parent.childNodes];
  const fresh = present(children);
  fresh.forEach((child, i) => (i < old.length ? update(old[i], child) : parent.append(child)));
  for (const extra of old.slice(fresh.length)) extra.remove();
}
