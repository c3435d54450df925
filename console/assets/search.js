// The page that searches a topic's records.

import { h } from './dom.js';
import * as format from './format.js';
import { pageReader } from './reader.js';
import { recordCard, recordTable } from './record.js';
import { href, route } from './route.js';
import { MATCHES_MAX, RUN_BYTES, RUN_MATCHES, RUN_RECORDS, Scan } from './scan.js';
import { topicHeading } from './topic.js';
import { card, empty, gapsNotice, notice, sentence, skippedNotice } from './widgets.js';

/** @import {Attributes} from './dom.js' */

/**
 * @param {string} label
 * @param {string} name
 * @param {Attributes} input
 */
function field(label, name, input) {
  const value = route().parameters[name] ?? '';
  const shown = input.type === 'datetime-local' && value ? format.timeInput(Number(value)) : value;
  return h('label', {}, label, h('input', { name, value: shown, autocomplete: 'off', spellcheck: 'false', ...input }));
}

/** @param {string} topic */
function form(topic) {
  const text = { type: 'text', maxlength: 255 };
  const time = { type: 'datetime-local', step: 1, min: '1970-01-01T00:00' };
  return h(
    'form.card.conditions',
    { 'data-key': 'conditions', 'data-page': href(['topics', topic, 'search']), role: 'search' },
    field('Text', 'text', { ...text, id: 'filter', placeholder: 'in the key, value or headers  ( / )' }),
    field('JSON field of the value', 'field', { ...text, placeholder: 'customer.city=Zürich' }),
    field('Key', 'key', { ...text, placeholder: 'the whole key' }),
    field('Header', 'header', { ...text, placeholder: 'NAME or NAME=VALUE' }),
    field('Partition', 'partition', { type: 'number', min: 0, placeholder: 'all' }),
    field('From (UTC)', 'time', time),
    field('Until (UTC)', 'until', time),
    field('Last offsets of each partition', 'last', { type: 'number', min: 1, placeholder: 'all' }),
    h('button.primary', {}, 'Search records'),
  );
}

/** @param {Scan} scan */
function outcome(scan) {
  if (scan.isDownloading) return 'Downloading…';
  if (scan.state === 'running')
    return scan.failure.status === 429 ? 'Waiting for other searches on this node…' : 'Searching…';
  if (scan.state === 'cancelled') return 'Cancelled.';
  if (scan.state === 'failed') return 'Failed.';
  if (scan.state === 'complete')
    return scan.skipped.length + scan.gaps.length + scan.blocked.length + scan.undecoded > 0
      ? 'Incomplete.'
      : 'Complete.';
  if (scan.matches.length >= MATCHES_MAX) return `Stopped at ${format.count(MATCHES_MAX)} matches; narrow the search.`;
  return `Paused at the limit of ${RUN_MATCHES} matches, ${format.amount(RUN_RECORDS)} records or ${format.bytes(RUN_BYTES)}.`;
}

/** @param {Scan} scan */
function progress(scan) {
  const share = scan.progress;
  const unknown = scan.skipped.filter(({ partition }) => !scan.ranges.some((range) => range.partition === partition));
  const canContinue = scan.state !== 'complete' && scan.matches.length < MATCHES_MAX;
  const isBusy = scan.state === 'running' || scan.isDownloading;
  const [action, label] = isBusy ? ['cancel', 'Cancel'] : ['continue', 'Continue'];
  return h(
    'div.progress',
    { 'data-key': 'progress' },
    h('progress', { value: share, 'aria-label': 'Scanned offsets' }),
    h('strong', { role: 'status' }, outcome(scan)),
    h(
      'span.muted',
      {},
      `${format.count(scan.matches.length)} found in ${format.plural(scan.records, 'record')} · `,
      `${format.bytes(scan.bytes)} · ${Math.floor(100 * share)}% of the offsets`,
      unknown.length > 0 && ` in ${scan.ranges.length} of ${scan.ranges.length + unknown.length} partitions`,
    ),
    h('span.end'),
    !isBusy &&
      scan.matches.length > 0 &&
      h('button', { 'data-key': 'file', 'data-search': 'download' }, 'Download matches'),
    (canContinue || isBusy) && h('button', { 'data-key': 'run', 'data-search': action }, label),
  );
}

/**
 * Says how far a search that has stopped early has read each partition.
 * @param {Scan} scan
 */
function coverage({ state, ranges }) {
  if (state === 'running' || state === 'complete' || ranges.length === 0) return null;
  const groups = {
    'Read to the end': ranges.filter(({ next, end }) => next === end),
    'Read in part': ranges.filter(({ start, next, end }) => start < next && next < end),
    'Not read yet': ranges.filter(({ start, next, end }) => start === next && next < end),
  };
  return notice(
    'info',
    Object.entries(groups).map(
      ([label, group]) => group.length > 0 && `${label}: ${format.partitions(group.map((one) => one.partition))}. `,
    ),
    'Further matches may be older or newer than these.',
  );
}

/** @param {Scan} scan */
function results(scan) {
  const { state, failure, skipped, gaps, blocked, matches } = scan;
  return [
    progress(scan),
    state === 'failed' && notice(failure.status === 403 ? 'info' : 'critical', sentence(failure.error ?? '')),
    skippedNotice(skipped, 'could not be searched'),
    gapsNotice(gaps, 'Not searched'),
    blocked.length > 0 &&
      notice('warning', `Not searched: the records behind an open transaction in ${format.partitions(blocked)}.`),
    scan.undecoded > 0 &&
      notice(
        'warning',
        `Not fully searched: ${format.plural(scan.undecoded, 'record')} with binary data, such as Avro or Protobuf. `,
        'Without a schema, only what this console shows of a record can match: no field names, enum names or Avro numbers.',
        scan.decodeError && ` The first that could not be decoded: ${scan.decodeError}.`,
      ),
    scan.downloadError && notice('critical', scan.downloadError),
    coverage(scan),
    (matches.length > 0 || state === 'complete') &&
      recordTable(matches, scan.undecoded + blocked.length > 0 ? 'No match was found.' : 'No record matches.'),
  ];
}

/** @param {string} topic */
export function searchPage(topic) {
  const conditions = route().parameters;
  const top = [topicHeading(topic), form(topic)];
  if (Object.keys(conditions).every((name) => name === 'record'))
    return [top, card('Matches', empty('A record must meet every condition. Without one, all records match.'))];
  const scan = pageReader(() => new Scan(topic, conditions));
  return [
    top,
    h(
      'div.browser',
      { 'data-key': 'browser' },
      card('Matches', results(scan), h('span.muted', {}, 'committed records, sorted by time')),
      recordCard(topic),
    ),
  ];
}
