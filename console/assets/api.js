// Polls the node for what the present page shows. A page calls watch() while it renders, and is rendered again after
// each response. Requests that a render no longer makes are dropped.

import { queryString } from './route.js';

/** @import {Responses, Source} from './types.js' */
/** @import {Parameters} from './route.js' */
/**
 * @typedef {object} Poll
 * @property {string} url
 * @property {number} everyMs 0: until it has succeeded once
 * @property {number} dueMs Infinity while the request is under way
 * @property {boolean} isUsed
 * @property {boolean} isNew the source holds no response to this URL yet
 * @property {AbortController} abort
 * @property {Source<unknown>} source
 */

const TIMEOUT_MS = 30000;
const RETRY_MS = 2000;

/** @type {Map<string, Poll>} */
const polls = new Map();
export const polling = { isPaused: false, onResponse() {} };

/**
 * A number would round a timestamp above 2^53, such as one in nanoseconds, so the record gets its digits too. The
 * pattern cannot match inside a string, whose quotes are escaped.
 * @param {string} json
 */
function parse(json) {
  return JSON.parse(json.replace(/"timestamp":(-?\d{16,})/g, '$&,"timestamp_digits":"$1"'));
}

/**
 * One request, without polling.
 * @param {string} url
 * @param {AbortSignal} abort
 * @returns {Promise<Source<unknown>>}
 */
export async function request(url, abort) {
  try {
    const signal = AbortSignal.any([abort, AbortSignal.timeout(TIMEOUT_MS)]);
    const response = await fetch(url, { signal });
    const isJson = response.headers.get('Content-Type') === 'application/json';
    const text = await response.text();
    const body = isJson ? parse(text) : text.trim();
    return response.ok ? { value: body } : { error: isJson ? body.error : body, status: response.status };
  } catch {
    return { error: `no response from ${location.host}`, status: 0 };
  }
}

/** @param {Poll} poll */
async function refresh(poll) {
  const startMs = performance.now();
  poll.dueMs = Infinity;
  const source = await request(poll.url, poll.abort.signal);
  if (poll.abort.signal.aborted) return;
  const isOutage = source.status === 0 || (source.status ?? 0) >= 500;
  poll.source = isOutage && !poll.isNew ? { ...poll.source, ...source } : source;
  poll.isNew = false;
  // A request that is expensive for the cluster is repeated less often.
  const tookMs = performance.now() - startMs;
  const waitMs =
    source.error === undefined ? Math.max(poll.everyMs || Infinity, Math.min(4 * tookMs, 10000)) : RETRY_MS;
  poll.dueMs = performance.now() + waitMs;
  polling.onResponse();
}

/**
 * Returns the last response. After a change of the parameters, that is the earlier one until the next has come.
 * @template {keyof Responses} Path
 * @param {Path} path
 * @param {Parameters} parameters
 * @param {number} everyMs 0: do not refresh
 * @param {string} key tells apart two requests to one path
 * @returns {Source<Responses[Path]>}
 */
export function watch(path, parameters, everyMs, key = path) {
  const url = path + queryString(parameters);
  let poll = polls.get(key);
  if (poll?.url !== url || poll.everyMs !== everyMs) {
    poll?.abort.abort();
    const source = poll?.source ?? {};
    poll = { url, everyMs, dueMs: 0, isUsed: true, isNew: true, abort: new AbortController(), source };
    polls.set(key, poll);
    refresh(poll);
  }
  poll.isUsed = true;
  return /** @type {Source<Responses[Path]>} */ (poll.source);
}

/** Ends the requests that were not watched since the last call. */
export function dropUnused() {
  for (const [key, poll] of polls) {
    if (!poll.isUsed) {
      poll.abort.abort();
      polls.delete(key);
    }
    poll.isUsed = false;
  }
}

/** Repeats the requests that refresh only on demand. */
export function refreshAll() {
  for (const poll of polls.values()) {
    if (poll.everyMs === 0 && !poll.isNew) refresh(poll);
  }
}

/** Whether a request has had no response yet. */
export function isLoading() {
  return [...polls.values()].some((poll) => poll.isNew);
}

setInterval(() => {
  if (polling.isPaused || document.hidden) return;
  for (const poll of polls.values()) {
    if (poll.dueMs <= performance.now()) refresh(poll);
  }
}, 250);
