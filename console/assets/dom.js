// Builds and updates elements. A string always becomes a text node or an attribute value, never markup.

/** @typedef {Node | string | number | false | null | undefined | Children} Child */
/** @typedef {Child[]} Children */
/** @typedef {Record<string, string | number | boolean | null | undefined>} Attributes */

const SVG_TAGS = new Set(['svg', 'g', 'rect', 'line', 'path', 'text', 'title']);
// Control characters are invisible, and the bidirectional ones reorder the text around them.
const HIDDEN = /(?![\n\t])[\p{Cc}\p{Bidi_Control}]/gu;
// A browser collapses this white space, or shows nothing for it.
const SPACES = /( {2,}|^ | $|\t|\n)/;

/** @param {string} text */
function visible(text) {
  return text.replace(HIDDEN, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/**
 * @param {Element} parent
 * @param {Child} child
 */
function append(parent, child) {
  if (Array.isArray(child)) child.forEach((item) => append(parent, item));
  else if (child instanceof Node) parent.append(child);
  else if (child || child === 0) parent.append(visible(String(child)));
}

/**
 * Creates an element. False, null and undefined leave an attribute or a child out.
 * @param {string} selector a tag with optional classes, such as "td.number"
 * @param {Attributes} attributes
 * @param {Children} children
 * @returns {Element}
 */
export function h(selector, attributes = {}, ...children) {
  const [tag, ...classes] = selector.split('.');
  const element = SVG_TAGS.has(tag)
    ? document.createElementNS('http://www.w3.org/2000/svg', tag)
    : document.createElement(tag);
  element.classList.add(...classes.filter(Boolean));
  for (const [name, value] of Object.entries(attributes)) {
    if (value || value === 0 || value === '') element.setAttribute(name, value === true ? '' : String(value));
  }
  append(element, children);
  return element;
}

/**
 * Marks the leading, trailing and repeated spaces, the tabs and the line breaks of a name or a value. The characters
 * stay as they are. Anything but a string is returned unchanged.
 * @param {Child} text
 * @returns {Child}
 */
export function exact(text) {
  if (typeof text !== 'string') return text;
  return text.split(SPACES).map((part, index) => {
    if (index % 2 === 0) return part;
    return h(`span.space.${{ '\t': 'tab', '\n': 'newline' }[part] ?? ''}`, {}, part);
  });
}

/**
 * @param {Element} present
 * @param {Element} wanted
 */
function patchAttributes(present, wanted) {
  // What the user has typed stays until the page itself changes the value. The page lags behind a filter in use.
  const isFilterInUse = present === document.activeElement && present.hasAttribute('data-parameter');
  const changed = present.getAttribute('value') !== wanted.getAttribute('value');
  for (const name of present.getAttributeNames()) {
    if (!wanted.hasAttribute(name) && name !== 'open') present.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (present.getAttribute(name) !== value) present.setAttribute(name, value);
  }
  if (changed && !isFilterInUse && present instanceof HTMLInputElement) {
    const value = wanted.getAttribute('value') ?? '';
    if (present.value !== value) present.value = value;
  }
}

/** @param {Node} node */
function identity(node) {
  return node instanceof Element ? `${node.nodeName} ${node.getAttribute('data-key')}` : node.nodeName;
}

/**
 * Gives `present` the children of `wanted`. It reuses nodes, so that a refresh keeps the focus, the selection and the
 * scroll position. An element with data-key is only matched with one that has the same key.
 * @param {Element} present
 * @param {Element} wanted
 */
export function patch(present, wanted) {
  const children = [...wanted.childNodes];
  const identities = new Set(children.map(identity));
  for (const node of [...present.childNodes]) {
    if (!identities.has(identity(node))) node.remove();
  }
  children.forEach((child, index) => {
    const node = present.childNodes[index];
    if (!node || identity(node) !== identity(child)) {
      present.insertBefore(child, node ?? null);
    } else if (node instanceof Element && child instanceof Element) {
      patchAttributes(node, child);
      patch(node, child);
    } else if (node.nodeValue !== child.nodeValue) {
      node.nodeValue = child.nodeValue;
    }
  });
  while (present.childNodes.length > children.length) present.lastChild?.remove();
}
