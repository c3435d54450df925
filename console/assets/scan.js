// Runs one search. The node keeps no state, so this sends one bounded step after another, and cancelling sends no more.

import { polling, request } from './api.js';
import { queryString } from './route.js';

/** @import {LogRecord, Responses} from './types.js' */
/** @typedef {Record<string, string | undefined>} Conditions */
/** @typedef {{partition: number, next: number, end: number, stalls: number}} Range */

export const RUN_MATCHES = 100;
export const RUN_BYTES = 2 ** 30;
export const RUN_RECORDS = 10_000_000;
export const MATCHES_MAX = 1000;
const STEP_RANGES = 32;
const STALLS_MAX = 2;
const BUSY_MS = 500;

export class Scan {
  /** @type {'running' | 'waiting' | 'limited' | 'cancelled' | 'failed' | 'complete'} */
  state = 'running';
  /** @type {Range[] | undefined} what is left, in the order of the next steps */
  ranges;
  /** @type {LogRecord[]} the oldest first */
  matches = [];
  /** @type {{partition: number, reason: string}[]} partitions that were not searched to their end */
  skipped = [];
  /** @type {{error?: string, status?: number}} */
  failure = {};
  total = 0; // offsets
  done = 0;
  records = 0;
  bytes = 0;
  abort = new AbortController();

  /**
   * @param {string} topic
   * @param {Conditions} conditions
   */
  constructor(topic, conditions) {
    this.topic = topic;
    this.conditions = conditions;
  }

  get isActive() {
    return this.state === 'running' || this.state === 'waiting';
  }

  cancel() {
    if (this.isActive) this.state = 'cancelled';
    this.abort.abort();
  }

  /**
   * Waits while the node runs other searches. Returns nothing if the request failed or the search was cancelled.
   * @template {'api/ranges' | 'api/search'} Path
   * @param {Path} path
   * @param {import('./route.js').Parameters} parameters
   * @param {AbortSignal} signal
   */
  async get(path, parameters, signal) {
    while (!signal.aborted) {
      const { value, error, status } = await request(path + queryString({ topic: this.topic, ...parameters }), signal);
      if (signal.aborted) break;
      this.failure = { error, status };
      this.state = status === 429 ? 'waiting' : error === undefined ? 'running' : 'failed';
      if (this.state !== 'waiting') return /** @type {Responses[Path] | undefined} */ (value);
      polling.onResponse();
      await new Promise((resolve) => setTimeout(resolve, BUSY_MS * (0.5 + Math.random())));
    }
    return undefined;
  }

  /** @param {AbortSignal} signal */
  async plan(signal) {
    const { partition: only, time, last } = this.conditions;
    const response = await this.get('api/ranges', { partition: only, time }, signal);
    if (!response) return;
    this.ranges = [];
    for (const { partition, start, end, error } of response.ranges) {
      if (start === null || end === null) {
        this.skipped.push({ partition, reason: error ?? '' });
        continue;
      }
      const next = Math.max(start, end - (Number(last) || Infinity));
      if (next < end) this.ranges.push({ partition, next, end, stalls: 0 });
      this.total += end - next;
    }
  }

  /**
   * @param {Range[]} left
   * @param {number} limit of matches
   * @param {AbortSignal} signal
   */
  async step(left, limit, signal) {
    const { key, text, header, time, until } = this.conditions;
    const window = left.slice(0, STEP_RANGES);
    const ranges = window.map(({ partition, next, end }) => `${partition}:${next}-${end}`).join();
    const response = await this.get('api/search', { key, text, header, time, until, ranges, limit }, signal);
    if (!response) return;
    left.splice(0, window.length);
    window.forEach((range, index) => {
      this.done += response.next_offsets[index] - range.next;
      range.next = response.next_offsets[index];
      range.stalls = response.stalled ? range.stalls + 1 : 0;
      const reason = response.errors[index] ?? (range.stalls === STALLS_MAX ? response.stalled : null);
      if (reason !== null) this.skipped.push({ partition: range.partition, reason });
      else if (range.next < range.end) left.push(range);
    });
    this.records += response.scanned_records;
    this.bytes += response.scanned_bytes;
    this.matches.push(...response.records);
    this.matches.sort((a, b) => a.timestamp - b.timestamp || a.partition - b.partition || a.offset - b.offset);
  }

  /** Starts the search, or continues it where it stopped, until it reaches the end or a limit. */
  async run() {
    this.abort = new AbortController();
    this.state = 'running';
    const { signal } = this.abort;
    const matchesMax = Math.min(this.matches.length + RUN_MATCHES, MATCHES_MAX);
    const [bytesMax, recordsMax] = [this.bytes + RUN_BYTES, this.records + RUN_RECORDS];
    while (this.isActive && !signal.aborted) {
      const room = matchesMax - this.matches.length;
      if (!this.ranges) await this.plan(signal);
      else if (this.ranges.length === 0) this.state = 'complete';
      else if (room <= 0 || this.bytes >= bytesMax || this.records >= recordsMax) this.state = 'limited';
      else await this.step(this.ranges, room, signal);
      polling.onResponse();
    }
  }
}
