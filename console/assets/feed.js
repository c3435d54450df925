// Finds a topic's newest records across its partitions, and follows them.
//
// A refresh reads the last few offsets of every partition that has grown. It reads further back in a partition only if
// all of those records are among the newest, or if there were none, as after compaction or an aborted transaction.

import { polling } from './api.js';
import { Reader, sleep } from './reader.js';

/** @import {Range, Skipped} from './reader.js' */
/** @import {LogRecord, Responses} from './types.js' */
/**
 * `arrival` is the refresh that found it, or 0 if it was there before. `written` estimates when it was appended.
 * @typedef {LogRecord & {arrival: number, written: number}} Row
 */
/**
 * The end of a partition that a refresh reads: from `low` at first, and back to `floor` if needed.
 * @typedef {Range & {floor: number, low: number, count: number, arrival: number}} Tail
 */
/** @typedef {{rows: Row[], tails: Map<number, Tail>, skipped: Skipped[], untilMs: number}} Refresh */

const REFRESH_SECONDS = 20;
const FOLLOW_MS = 1000;
const SPAN_MIN = 4; // offsets
const STEP_RECORDS = 200;
const LATE = `a refresh ends after ${REFRESH_SECONDS} seconds; Live tail goes on to read the rest`;

/**
 * Sorts rows, the newest first. A record was appended after those before it in its partition, whatever its timestamp,
 * unless theirs lie in the future. Partitions take turns among records of the same time.
 * @param {Row[]} rows
 */
function newestFirst(rows) {
  const now = Date.now();
  const ranked = [...new Set(rows.map((row) => row.partition))].flatMap((partition) => {
    const log = rows.filter((row) => row.partition === partition);
    let latest = -Infinity;
    return log
      .sort((a, b) => a.offset - b.offset)
      .map((row, index) => {
        const written = Math.max(row.written, latest);
        if (written <= now) latest = written;
        return { row: { ...row, written }, later: log.length - index };
      });
  });
  ranked.sort(
    (a, b) =>
      b.row.arrival - a.row.arrival ||
      b.row.written - a.row.written ||
      a.later - b.later ||
      b.row.partition - a.row.partition,
  );
  return ranked.map(({ row }) => row);
}

export class Feed extends Reader {
  /** @type {Row[] | undefined} the newest first; nothing until a refresh has succeeded */
  rows;
  /** @type {Skipped[]} the partitions that the last refresh could not read */
  skipped = [];
  /** @type {number[]} the partitions in which an open transaction hides records */
  blocked = [];
  /** @type {Map<number, {end: number, refresh: number}>} how far each partition is read, and by which refresh */
  positions = new Map();
  partitions = 0;
  refreshes = 0;

  /**
   * @param {string} topic
   * @param {number} size rows to keep, at most STEP_RECORDS
   * @param {boolean} follows
   */
  constructor(topic, size, follows) {
    super(topic);
    this.size = size;
    this.follows = follows;
  }

  /**
   * Whether rows may be gone, because records were deleted, a log was truncated, or the topic was created anew.
   * @param {Responses['api/ranges']['ranges']} ranges by partition number
   */
  hasLostRows(ranges) {
    return (
      this.rows?.some(({ partition, offset }) => offset < (ranges[partition]?.start ?? 0)) ||
      [...this.positions].some(([partition, { end }]) => !ranges[partition] || (ranges[partition].end ?? end) < end)
    );
  }

  /**
   * @param {Responses['api/ranges']['ranges']} ranges
   * @returns {Refresh}
   */
  plan(ranges) {
    if (this.hasLostRows(ranges)) this.positions.clear();
    // Without positions, the refresh finds the gaps again.
    this.gaps = this.gaps.filter(
      ({ partition, end }) => this.positions.size > 0 && end > (ranges[partition]?.start ?? 0),
    );
    /** @type {Refresh} */
    const refresh = {
      rows: this.positions.size > 0 ? (this.rows ?? []) : [],
      tails: new Map(),
      skipped: [],
      untilMs: performance.now() + 1000 * REFRESH_SECONDS,
    };
    for (const { partition, start, end, error } of ranges) {
      if (start === null || end === null) {
        refresh.skipped.push({ partition, reason: error ?? '' });
        continue;
      }
      const known = this.positions.get(partition)?.end;
      const floor = Math.max(start, known ?? 0);
      const arrival = known !== undefined || partition >= this.partitions ? this.refreshes : 0;
      if (floor === end) this.positions.set(partition, { end, refresh: this.refreshes });
      else refresh.tails.set(partition, { partition, floor, low: end, next: end, end, stalls: 0, count: 0, arrival });
    }
    const span = Math.min(this.size, Math.max(SPAN_MIN, Math.ceil((SPAN_MIN * this.size) / refresh.tails.size)));
    for (const tail of refresh.tails.values()) tail.low = tail.next = Math.max(tail.floor, tail.end - span);
    return refresh;
  }

  /**
   * Records that arrive while the page follows come first, whatever their timestamps.
   * @param {Refresh} refresh
   * @param {LogRecord[]} records
   */
  merge(refresh, records) {
    const rows = [...refresh.rows];
    for (const record of records) {
      const tail = refresh.tails.get(record.partition);
      if (!tail || record.offset < tail.floor) continue;
      tail.count++;
      if (!refresh.rows.some(({ partition, offset }) => partition === record.partition && offset === record.offset))
        rows.push({ ...record, arrival: tail.arrival, written: record.timestamp });
    }
    refresh.rows = newestFirst(rows).slice(0, this.size);
  }

  /**
   * Reads every tail from `low` on, those that have waited longest first. False: a request failed.
   * @param {Refresh} refresh
   * @param {AbortSignal} signal
   */
  async readEnds(refresh, signal) {
    /** @param {Range} range */
    const lastRead = ({ partition }) => this.positions.get(partition)?.refresh ?? -1;
    const left = [...refresh.tails.values()].sort((a, b) => lastRead(a) - lastRead(b));
    while (left.length > 0 && performance.now() < refresh.untilMs) {
      const response = await this.step(left, refresh.skipped, { limit: STEP_RECORDS }, signal);
      if (!response) return false;
      this.merge(refresh, response.records);
    }
    for (const { partition } of left) refresh.skipped.push({ partition, reason: LATE });
    return true;
  }

  /**
   * Reads the records before `low`, if they can be among the newest. Returns why that failed.
   * @param {Refresh} refresh
   * @param {Tail} tail
   * @param {AbortSignal} signal
   */
  async readBack(refresh, tail, signal) {
    const { partition, floor, low, count, arrival } = tail;
    const shown = refresh.rows.filter((row) => row.partition === partition && row.offset >= low).length;
    const isOutdated = (refresh.rows[this.size - 1]?.arrival ?? 0) > arrival;
    if (low === floor || count >= this.size || shown < count || isOutdated) return undefined;
    const limit = Math.max(2, this.size - count); // a limit of 1 would return long fields
    /** @type {import('./route.js').Parameters} */
    let position = { before: low };
    while (performance.now() < refresh.untilMs) {
      const page = await this.get('api/records', { partition, limit, ...position }, signal);
      if (!page) return this.failure.error;
      this.merge(
        refresh,
        page.records.filter(({ offset }) => offset < low),
      );
      if (page.next_offset >= Math.min(low, page.last_stable_offset)) return undefined;
      position = { offset: page.next_offset }; // the page was too large for one response
    }
    return LATE;
  }

  /**
   * False: it failed, and the rows are those of the last refresh.
   * @param {AbortSignal} signal
   */
  async refresh(signal) {
    const { ranges } = (await this.get('api/ranges', {}, signal)) ?? {};
    if (!ranges) return false;
    const refresh = this.plan(ranges);
    if (!(await this.readEnds(refresh, signal))) return false;
    const failed = new Set(refresh.skipped.map(({ partition }) => partition));
    for (const [partition, tail] of refresh.tails) {
      if (failed.has(partition)) continue;
      const reason = await this.readBack(refresh, tail, signal);
      if (reason) refresh.skipped.push({ partition, reason });
      else this.positions.set(partition, { end: tail.end, refresh: this.refreshes });
    }
    this.rows = refresh.rows;
    this.skipped = refresh.skipped;
    this.blocked = ranges.filter((one) => (one.end ?? 0) < (one.high_watermark ?? 0)).map((one) => one.partition);
    this.partitions = ranges.length;
    this.failure = {};
    this.refreshes++;
    return true;
  }

  async run() {
    const { signal } = this.abort;
    while (!signal.aborted) {
      const startMs = performance.now();
      const isDone = await this.refresh(signal);
      if (signal.aborted) return;
      if (this.failure.status === 404) {
        this.rows = undefined;
        this.positions.clear();
      }
      polling.onResponse();
      if ((isDone && !this.follows) || this.failure.status === 401 || this.failure.status === 403) return;
      // A refresh that is expensive for the cluster is repeated less often.
      await sleep(Math.max(FOLLOW_MS, Math.min(performance.now() - startMs, 10 * FOLLOW_MS)));
      while ((polling.isPaused || document.hidden) && !signal.aborted) await sleep(FOLLOW_MS / 4);
    }
  }
}
