// The record browser: a page of one partition by offset or time, a live tail, and one record in full.

import { watch } from './api.js';
import { h } from './dom.js';
import * as format from './format.js';
import { partitionHeading } from './partition.js';
import { href, hrefWith, route } from './route.js';
import { badge, button, card, choice, empty, loaded, notice, table } from './widgets.js';

/** @import {Attributes} from './dom.js' */
/** @import {LogRecord, Pair, Records} from './types.js' */

const PREVIEW_CHARACTERS = 300;
const INDENT_MAX = 32;
const JSON_TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g;

/** @param {string} base64 */
function decode(base64) {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}

/** @param {Uint8Array} bytes */
function hex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');
}

/** @param {Uint8Array} bytes */
function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16);
    const text = String.fromCharCode(...line).replace(/[^ -~]/g, '.');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex(line).padEnd(47)}  ${text}`);
  }
  return lines.join('\n');
}

/**
 * Indents a JSON object or array. It changes only white space, because parsing would round large numbers.
 * @param {string} text
 */
function indented(text) {
  try {
    if (typeof JSON.parse(text) !== 'object') return text;
  } catch {
    return text;
  }
  let depth = 0;
  const newline = () => `\n${'  '.repeat(Math.min(depth, INDENT_MAX))}`;
  return text.replace(JSON_TOKENS, (token) => {
    depth += Number(token === '{' || token === '[') - Number(token === '}' || token === ']');
    if (token === '{' || token === '[' || token === ',') return token + newline();
    if (token === '}' || token === ']') return newline() + token;
    return token === ':' ? ': ' : token.trim();
  });
}

/**
 * @param {Pair} pair
 * @param {'key' | 'value'} field
 */
export function preview(pair, field) {
  const base64 = pair[`${field}_base64`];
  if (base64 !== undefined) return [badge('binary'), ' ', hex(decode(base64).subarray(0, PREVIEW_CHARACTERS / 3))];
  return pair[field]?.slice(0, PREVIEW_CHARACTERS) || h('em.muted', {}, pair[field] === null ? 'null' : 'empty');
}

/**
 * @param {Pair} pair
 * @param {'key' | 'value'} field
 */
function content(pair, field) {
  const base64 = pair[`${field}_base64`];
  const size = pair[`${field}_bytes`];
  const text = base64 === undefined ? indented(pair[field] ?? '') : hexDump(decode(base64));
  return [
    h('pre', { tabindex: 0 }, text || preview(pair, field)),
    size &&
      h(
        'p.muted',
        {},
        `Truncated: the ${field} has ${format.bytes(size)}. `,
        h('code', {}, 'stele consume'),
        ' prints all of it.',
      ),
  ];
}

/**
 * @param {LogRecord | undefined} record
 * @param {string} offset
 */
export function recordView(record, offset) {
  if (String(record?.offset) !== offset || !record)
    return empty(`The partition has no record at offset ${offset}, or it is not committed.`);
  const more = (record.header_count ?? 0) - record.headers.length;
  return h(
    'dl.record',
    {},
    h('dt', {}, 'Time'),
    h('dd', {}, `${format.time(record.timestamp)} UTC `, h('span.muted', {}, `(${record.timestamp})`)),
    h('dt', {}, 'Key'),
    h('dd', {}, content(record, 'key')),
    h('dt', {}, 'Value'),
    h('dd', {}, content(record, 'value')),
    record.headers.map((header) => [h('dt.mono', {}, preview(header, 'key')), h('dd', {}, content(header, 'value'))]),
    more > 0 && [h('dt'), h('dd.muted', {}, format.plural(more, 'more header'))],
  );
}

/**
 * @param {Records} page
 * @param {boolean} isLatest shows the newest record first
 */
function recordTable(page, isLatest) {
  const { log_start_offset: start, last_stable_offset: stable, high_watermark: watermark } = page;
  const { path, parameters } = route();
  const { uncommitted } = parameters;
  /** @param {LogRecord} record */
  const opener = ({ offset }) => ({
    href: hrefWith({ record: offset }),
    'aria-current': parameters.record === String(offset) && 'true',
  });
  const none = start === watermark ? 'The partition has no records.' : 'There are no records at this position.';
  return [
    uncommitted
      ? notice('warning', 'This list includes the records of aborted and open transactions.')
      : stable < watermark &&
        notice('info', `An open transaction hides the records from offset ${format.count(stable)} on.`),
    table(
      isLatest ? page.records.toReversed() : page.records,
      [
        ['Offset', (record) => h('a', opener(record), record.offset), 'number'],
        ['Time (UTC)', (record) => format.time(record.timestamp), 'nowrap'],
        ['Key', (record) => h('div.clip', {}, preview(record, 'key')), 'mono.key'],
        ['Value', (record) => h('a.clip', { ...opener(record), tabindex: -1 }, preview(record, 'value')), 'mono.value'],
        ['Headers', (record) => (record.header_count ?? record.headers.length) || null, 'number'],
      ],
      none,
      (record) => record.offset,
    ),
    h(
      'nav.pager',
      { 'aria-label': 'Pages' },
      h('span', {}, `Log start ${format.count(start)} · high watermark ${format.count(watermark)}`),
      button('Older', page.first_offset > start && href(path, { before: page.first_offset, uncommitted })),
      button(
        'Newer',
        page.next_offset < (uncommitted ? watermark : stable) && href(path, { offset: page.next_offset, uncommitted }),
      ),
    ),
  ];
}

/**
 * A form that goes to `target`, with "{}" replaced by the input's number.
 * @param {string} label
 * @param {string} target
 * @param {Attributes} input
 */
function jump(label, target, input) {
  return h(
    'form',
    { 'data-target': target },
    h('label', {}, label, h('input', { type: 'number', min: 0, required: true, ...input })),
    h('button', { 'aria-label': `Go to this ${input.name}` }, 'Go'),
  );
}

/**
 * @param {string} topic
 * @param {number} partition
 */
export function recordsPage(topic, partition) {
  const {
    path,
    parameters: { offset, before, time, tail, record, uncommitted },
  } = route();
  const source = watch('api/records', { topic, partition, offset, before, time, uncommitted }, tail ? 1000 : 0);
  const one =
    record && watch('api/records', { topic, partition, offset: record, limit: 1, uncommitted }, 0, `record ${record}`);
  const title = partitionHeading(topic, partition);
  if (source.status === 403) return [title, loaded(source, () => null)];
  const isLatest = !offset && !time;
  const timeValue = time ? format.timeInput(Number(time)) : '';
  return [
    title,
    h(
      'div.tools',
      { 'data-key': 'tools' },
      h(
        'span.choice',
        {},
        h('a', { href: href(path, { offset: 0, uncommitted }), 'aria-current': offset === '0' && 'true' }, 'Earliest'),
        h('a', { href: href(path, { uncommitted }), 'aria-current': isLatest && !before && !tail && 'true' }, 'Latest'),
        h('a.tail', { href: href(path, { tail: 1, uncommitted }), 'aria-current': tail && 'true' }, 'Live tail'),
      ),
      jump('Offset', href(path, { offset: '{}', uncommitted }), { name: 'offset', value: offset ?? '' }),
      jump('Time (UTC)', href(path, { time: '{}', uncommitted }), {
        name: 'time',
        type: 'datetime-local',
        min: null,
        step: 1,
        value: timeValue,
      }),
      jump('Partition', href(['topics', topic, '{}', 'records'], { tail, time, uncommitted }), {
        name: 'partition',
        value: partition,
      }),
    ),
    h(
      'div.browser',
      { 'data-key': 'browser' },
      card(
        'Records',
        loaded(source, (page) => recordTable(page, isLatest)),
        h('span.muted', {}, isLatest ? 'newest first' : 'oldest first'),
        choice('uncommitted', { Committed: '', 'With uncommitted': '1' }),
      ),
      one &&
        card(
          `Offset ${record}`,
          loaded(one, (page) => recordView(page.records[0], record)),
          button('Close', hrefWith({ record: null })),
        ),
    ),
  ];
}
