// Reads many partitions of a topic. The node keeps no state, so a reader sends one bounded step after another, and
// cancelling sends no more. At most one reader runs: that of the present page.

import { polling, request } from './api.js';
import { hrefWith, queryString } from './route.js';

/** @import {Parameters} from './route.js' */
/** @import {Responses} from './types.js' */
/** @typedef {{partition: number, next: number, end: number, stalls: number}} Range */
/** @typedef {{partition: number, reason: string}} Skipped */
/** @typedef {{partition: number, start: number, end: number}} Gap */

const STEP_RANGES = 32;
const STALLS_MAX = 2;
const BUSY_MS = 500;

/** @param {number} ms */
export function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

export class Reader {
  /** @type {{error?: string, status?: number}} of the last request; status 429: it waits for its turn */
  failure = {};
  abort = new AbortController();
  /** @type {Gap[]} the offsets of batches that are too large to read, sorted; no two touch */
  gaps = [];

  /** @param {string} topic */
  constructor(topic) {
    this.topic = topic;
  }

  cancel() {
    this.abort.abort();
  }

  /** Starts or continues the work. */
  async run() {}

  /** Saves what it has found as a file. */
  async download() {}

  /**
   * Waits while the node runs other searches. Returns nothing if the request failed or the reader was cancelled.
   * @template {'api/ranges' | 'api/search' | 'api/records' | 'api/download'} Path
   * @param {Path} path
   * @param {Parameters} parameters
   * @param {AbortSignal} signal
   */
  async get(path, parameters, signal) {
    while (!signal.aborted) {
      const { value, error, status } = await request(path + queryString({ topic: this.topic, ...parameters }), signal);
      if (signal.aborted) break;
      this.failure = { error, status };
      if (status !== 429) return /** @type {Responses[Path] | undefined} */ (value);
      polling.onResponse();
      await sleep(BUSY_MS * (0.5 + Math.random()));
    }
    return undefined;
  }

  /** @param {Gap} gap */
  addGap(gap) {
    const { partition } = gap;
    /** @param {Gap} other */
    const touches = (other) => other.partition === partition && other.start <= gap.end && gap.start <= other.end;
    const joined = [gap, ...this.gaps.filter(touches)];
    const start = Math.min(...joined.map((one) => one.start));
    const end = Math.max(...joined.map((one) => one.end));
    this.gaps = [...this.gaps.filter((other) => !touches(other)), { partition, start, end }];
    this.gaps.sort((a, b) => a.partition - b.partition || a.start - b.start);
  }

  /**
   * Scans the first ranges of `left`. Those that have not ended move to its end, and those that fail to `skipped`.
   * A range continues after a batch that is too large.
   * @param {Range[]} left
   * @param {Skipped[]} skipped
   * @param {Parameters} parameters
   * @param {AbortSignal} signal
   */
  async step(left, skipped, parameters, signal) {
    const window = left.slice(0, STEP_RANGES);
    const ranges = window.map(({ partition, next, end }) => `${partition}:${next}-${end}`).join();
    const response = await this.get('api/search', { ...parameters, ranges }, signal);
    if (!response) return undefined;
    left.splice(0, window.length);
    window.forEach((range, index) => {
      const [next, resume] = [response.next_offsets[index], response.resume_offsets?.[index]];
      if (resume) this.addGap({ partition: range.partition, start: next, end: resume });
      range.next = resume ?? next;
      range.stalls = response.stalled ? range.stalls + 1 : 0;
      const reason = response.errors[index] ?? (range.stalls === STALLS_MAX ? response.stalled : null);
      if (reason !== null && !resume) skipped.push({ partition: range.partition, reason });
      else if (range.next < range.end) left.push(range);
    });
    return response;
  }
}

/** @type {{address: string, reader: Reader, isShown: boolean} | undefined} */
let present;

/**
 * The reader of the present address, which is created and started at the first render. Selecting a record keeps it.
 * @template {Reader} Kind
 * @param {() => Kind} create
 */
export function pageReader(create) {
  const address = hrefWith({ record: null });
  if (present?.address !== address) {
    present?.reader.cancel();
    present = { address, reader: create(), isShown: true };
    present.reader.run();
  }
  present.isShown = true;
  return /** @type {Kind} */ (present.reader);
}

/** @param {string} action "cancel", "continue", "download", or "forget", after which the next render starts anew */
export function readerAction(action) {
  if (action === 'continue') present?.reader.run();
  else if (action === 'download') present?.reader.download();
  else present?.reader.cancel();
  if (action === 'forget') present = undefined;
}

/** Ends the reader unless its page was rendered since the last call. */
export function dropUnusedReader() {
  if (present?.isShown) present.isShown = false;
  else readerAction('forget');
}
