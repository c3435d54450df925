// Runs one search.

import { polling } from './api.js';
import { Reader } from './reader.js';

/** @import {Range, Skipped} from './reader.js' */
/** @import {LogRecord} from './types.js' */
/** @typedef {Record<string, string | undefined>} Conditions */

export const RUN_MATCHES = 100;
export const RUN_BYTES = 2 ** 30;
export const RUN_RECORDS = 10_000_000;
export const MATCHES_MAX = 1000;
const FILE_BYTES_MAX = 256 * 2 ** 20;

/**
 * @param {LogRecord} a
 * @param {LogRecord} b
 */
function byTime(a, b) {
  return a.timestamp - b.timestamp || a.partition - b.partition || a.offset - b.offset;
}

export class Scan extends Reader {
  /** @type {'running' | 'limited' | 'cancelled' | 'failed' | 'complete'} */
  state = 'running';
  /** @type {(Range & {start: number})[]} of every partition that has a leader */
  ranges = [];
  /** @type {Range[] | undefined} the ranges that have not ended, in the order of the next steps */
  left;
  /** @type {LogRecord[]} sorted by time */
  matches = [];
  /** @type {Skipped[]} partitions that cannot be searched to their end */
  skipped = [];
  /** @type {number[]} the partitions in which an open transaction hides records */
  blocked = [];
  records = 0;
  bytes = 0;
  /** records that might match if their schema were known */
  undecoded = 0;
  decodeError = '';
  isDownloading = false;
  downloadError = '';

  /**
   * @param {string} topic
   * @param {Conditions} conditions
   */
  constructor(topic, conditions) {
    super(topic);
    this.conditions = conditions;
  }

  /** How much of the offsets is scanned, from 0 to 1. */
  get progress() {
    const total = this.ranges.reduce((sum, { start, end }) => sum + end - start, 0);
    const done = this.ranges.reduce((sum, { start, next }) => sum + next - start, 0);
    const unread = this.gaps.reduce((sum, { start, end }) => sum + end - start, 0);
    return total > 0 ? (done - unread) / total : Number(this.state === 'complete');
  }

  cancel() {
    if (this.state === 'running') this.state = 'cancelled';
    super.cancel();
  }

  /** @param {AbortSignal} signal */
  async plan(signal) {
    const { partition: only, time, last } = this.conditions;
    const response = await this.get('api/ranges', { partition: only, time }, signal);
    if (!response) return false;
    for (const { partition, start, end, high_watermark: watermark, error } of response.ranges) {
      if (start === null || end === null) {
        this.skipped.push({ partition, reason: error ?? '' });
        continue;
      }
      if (end < (watermark ?? end)) this.blocked.push(partition);
      const next = Math.max(start, end - (Number(last) || Infinity));
      this.ranges.push({ partition, start: next, next, end, stalls: 0 });
    }
    this.left = this.ranges.filter(({ next, end }) => next < end);
    return true;
  }

  /**
   * The partitions share the limit, so that the first to respond does not fill the list.
   * @param {Range[]} left
   * @param {number} limit of matches
   * @param {AbortSignal} signal
   */
  async search(left, limit, signal) {
    const { key, text, field, header, time, until } = this.conditions;
    const share = Math.ceil(limit / left.length);
    const parameters = { key, text, field, header, time, until, limit, share };
    const response = await this.step(left, this.skipped, parameters, signal);
    if (!response) return false;
    this.records += response.scanned_records;
    this.bytes += response.scanned_bytes;
    this.undecoded += response.undecoded_records ?? 0;
    this.decodeError ||= response.decode_error ?? '';
    this.matches = [...this.matches, ...response.records].sort(byTime);
    return true;
  }

  /**
   * The file has every match in full, or it is not saved. A match that the list has truncated is read again. The order
   * is that of the offsets, so that producing the file keeps the order of each key.
   */
  async download() {
    const { signal } = (this.abort = new AbortController());
    [this.isDownloading, this.downloadError] = [true, ''];
    const lines = [];
    let bytes = 0;
    const inOrder = [...this.matches].sort((a, b) => a.partition - b.partition || a.offset - b.offset);
    for (const record of inOrder) {
      const { partition, offset } = record;
      const isPartial = (/** @type {object} */ part) =>
        Object.keys(part).some((name) => /_(bytes|count|digits)$/.test(name));
      const line = [record, ...record.headers].some(isPartial)
        ? await this.get('api/download', { partition, offset, part: 'record' }, signal)
        : JSON.stringify({ ...record, decoded: undefined });
      if (line === undefined || (bytes += line.length) > FILE_BYTES_MAX) {
        const reason = line ? 'it would exceed 256 MiB; narrow the search' : this.failure.error;
        this.downloadError = signal.aborted
          ? ''
          : `No file was saved. At offset ${offset} of partition ${partition}, ${reason}.`;
        break;
      }
      lines.push(`${line}\n`);
    }
    if (lines.length === this.matches.length) {
      const href = URL.createObjectURL(new Blob(lines));
      Object.assign(document.createElement('a'), { href, download: `${this.topic}-matches.jsonl` }).click();
      URL.revokeObjectURL(href);
    }
    this.isDownloading = false;
    polling.onResponse();
  }

  /** Starts the search, or continues it where it stopped, until it reaches the end or a limit. */
  async run() {
    this.abort = new AbortController();
    this.state = 'running';
    const { signal } = this.abort;
    const matchesMax = Math.min(this.matches.length + RUN_MATCHES, MATCHES_MAX);
    const [bytesMax, recordsMax] = [this.bytes + RUN_BYTES, this.records + RUN_RECORDS];
    while (this.state === 'running' && !signal.aborted) {
      const room = matchesMax - this.matches.length;
      if (this.left?.length === 0) this.state = 'complete';
      else if (room <= 0 || this.bytes >= bytesMax || this.records >= recordsMax) this.state = 'limited';
      else if (!(await (this.left ? this.search(this.left, room, signal) : this.plan(signal))) && !signal.aborted)
        this.state = 'failed';
      polling.onResponse();
    }
  }
}
