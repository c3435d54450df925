// The address after "#" holds all state of a page, so that every view can be linked.

/** @typedef {Record<string, string | number | null | undefined>} Parameters */

/** @param {Parameters} parameters */
export function queryString(parameters) {
  const pairs = Object.entries(parameters).map(([name, value]) => [name, String(value ?? '')]);
  const text = new URLSearchParams(pairs.filter(([, value]) => value !== '')).toString();
  return text && `?${text}`;
}

// These belong to a topic's list of partitions, so a topic's address with one of them means that list.
const PARTITION_PARAMETERS = ['state', 'filter', 'first', 'node'];

/** @returns {{path: string[], parameters: Record<string, string | undefined>}} */
export function route() {
  const [path, query] = location.hash.replace(/^#\/?/, '').split('?', 2);
  const parameters = Object.fromEntries(new URLSearchParams(query));
  try {
    const parts = path.split('/').filter(Boolean).map(decodeURIComponent);
    const isList =
      parts.length === 2 && parts[0] === 'topics' && PARTITION_PARAMETERS.some((name) => name in parameters);
    return { path: isList ? [...parts, 'partitions'] : parts, parameters };
  } catch {
    return { path: [path], parameters }; // a bad escape, which matches no page
  }
}

/**
 * @param {(string | number)[]} path
 * @param {Parameters} parameters
 */
export function href(path, parameters = {}) {
  return `#/${path.map(encodeURIComponent).join('/')}${queryString(parameters)}`;
}

/**
 * The present page with some parameters changed. Null removes one.
 * @param {Parameters} changes
 */
export function hrefWith(changes) {
  const { path, parameters } = route();
  return href(path, { ...parameters, ...changes });
}
