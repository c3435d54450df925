// Numbers and times as people read them. Null stands for a value that is not known.

const UNKNOWN = '–';
const RUNS_MAX = 200;
const whole = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat('en-US', { maximumSignificantDigits: 3 });

/** @param {number | null | undefined} value */
export function count(value) {
  return typeof value === 'number' ? whole.format(value) : UNKNOWN;
}

/**
 * @param {number} value
 * @param {string} noun
 */
export function plural(value, noun) {
  return `${count(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/**
 * @param {number | null} value
 * @param {[string, number][]} units names and sizes, the smallest first
 */
function scaled(value, units) {
  if (value === null) return UNKNOWN;
  const [name, size] = units.findLast((unit) => value >= unit[1]) ?? units[0];
  return `${(value / size >= 100 ? whole : short).format(value / size)} ${name}`.trim();
}

/** @param {number | null} value */
export function bytes(value) {
  return scaled(value, [
    ['B', 1],
    ['KiB', 2 ** 10],
    ['MiB', 2 ** 20],
    ['GiB', 2 ** 30],
    ['TiB', 2 ** 40],
  ]);
}

/** @param {number | null} value */
export function amount(value) {
  return scaled(value, [
    ['', 1],
    ['k', 1e3],
    ['M', 1e6],
  ]);
}

/** @param {number | null} ms */
export function duration(ms) {
  if (ms === 0) return '0 ms';
  return scaled(ms, [
    ['µs', 1e-3],
    ['ms', 1],
    ['s', 1e3],
    ['min', 6e4],
    ['h', 36e5],
    ['d', 864e5],
  ]);
}

/** @param {number | null} value */
export function seconds(value) {
  return value === 0 ? '0 s' : duration(value === null ? null : value * 1000);
}

/** @param {number | null} ms a Unix time, which is compared with the browser's clock */
export function ago(ms) {
  return ms === null ? UNKNOWN : `${seconds(Math.max(Math.round((Date.now() - ms) / 1000), 0))} ago`;
}

/**
 * A producer can set a timestamp that is negative, or that no calendar has.
 * @param {number} ms
 */
export function isDate(ms) {
  return ms >= 0 && !Number.isNaN(new Date(ms).getTime());
}

/**
 * A time in UTC, as in the logs.
 * @param {number | null} ms
 */
export function time(ms) {
  if (ms === null || ms < 0) return UNKNOWN;
  return isDate(ms) ? new Date(ms).toISOString().replace('T', ' ').slice(0, -1) : String(ms);
}

/**
 * The value of a datetime-local input, in UTC.
 * @param {number} ms
 */
export function timeInput(ms) {
  return time(ms).replace(' ', 'T').slice(0, 19);
}

/**
 * "0-3, 7" for 0, 1, 2, 3 and 7.
 * @param {number[]} numbers
 */
export function ranges(numbers) {
  /** @type {[number, number][]} */
  const runs = [];
  for (const number of numbers.toSorted((a, b) => a - b)) {
    const last = runs.at(-1);
    if (last?.[1] === number - 1) last[1] = number;
    else runs.push([number, number]);
  }
  return runs.map(([from, to]) => (from === to ? from : `${from}-${to}`)).join(', ');
}

/**
 * "partition 3", or "partitions 0-3, 7".
 * @param {number[]} numbers
 */
export function partitions(numbers) {
  const runs = ranges(numbers).split(', ');
  const more = runs.length > RUNS_MAX ? `, … (${count(numbers.length)} in all)` : '';
  return `partition${numbers.length > 1 ? 's' : ''} ${runs.slice(0, RUNS_MAX).join(', ')}${more}`;
}
