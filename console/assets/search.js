// The page that searches a topic's records.

import { watch } from './api.js';
import { h } from './dom.js';
import * as format from './format.js';
import { preview, recordView } from './records.js';
import { href, hrefWith, route } from './route.js';
import { MATCHES_MAX, RUN_BYTES, RUN_MATCHES, RUN_RECORDS, Scan } from './scan.js';
import { topicHeading } from './topic.js';
import { button, card, empty, loaded, notice, sentence, table } from './widgets.js';

/** @import {Attributes} from './dom.js' */
/** @import {LogRecord} from './types.js' */

const SKIPPED_NAMED = 10;

/** @type {{address: string, scan: Scan, isShown: boolean} | undefined} */
let present;

/** Ends the search unless its page was rendered since the last call. */
export function dropUnusedSearch() {
  if (present?.isShown) present.isShown = false;
  else searchAction('forget');
}

/** @param {string} action "cancel", "continue", or "forget", after which the next render starts anew */
export function searchAction(action) {
  if (action === 'continue') present?.scan.run();
  else present?.scan.cancel();
  if (action === 'forget') present = undefined;
}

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
  if (scan.state === 'running') return 'Searching…';
  if (scan.state === 'waiting') return 'Waiting for other searches on this node…';
  if (scan.state === 'cancelled') return 'Cancelled.';
  if (scan.state === 'failed') return 'Failed.';
  if (scan.state === 'complete') return scan.skipped.length > 0 ? 'Incomplete.' : 'Complete.';
  if (scan.matches.length >= MATCHES_MAX) return `Stopped at ${format.count(MATCHES_MAX)} matches; narrow the search.`;
  return `Paused at the limit of ${RUN_MATCHES} matches, ${format.amount(RUN_RECORDS)} records or ${format.bytes(RUN_BYTES)}.`;
}

/** @param {Scan} scan */
function progress(scan) {
  const share = scan.total > 0 ? scan.done / scan.total : Number(scan.state === 'complete');
  const canContinue = scan.state !== 'complete' && scan.matches.length < MATCHES_MAX;
  const [action, label] = scan.isActive ? ['cancel', 'Cancel'] : ['continue', 'Continue'];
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
    ),
    canContinue && h('button.end', { 'data-search': action }, label),
  );
}

/** @param {Scan} scan */
function problems({ state, failure, skipped }) {
  const named = format.ranges(skipped.slice(0, SKIPPED_NAMED).map(({ partition }) => partition));
  const more = skipped.length > SKIPPED_NAMED ? ` and ${format.count(skipped.length - SKIPPED_NAMED)} more` : '';
  const partitions = `${skipped.length > 1 ? 'Partitions' : 'Partition'} ${named}${more}`;
  return [
    state === 'failed' && notice(failure.status === 403 ? 'info' : 'critical', sentence(failure.error ?? '')),
    skipped.length > 0 && notice('warning', `${partitions} could not be searched. `, sentence(skipped[0].reason)),
  ];
}

/** @param {Scan} scan */
function matchTable(scan) {
  const selected = route().parameters.record;
  /** @param {LogRecord} record */
  const place = ({ partition, offset }) => `${partition}/${offset}`;
  /** @param {LogRecord} record */
  const opener = (record) => ({
    href: hrefWith({ record: place(record) }),
    'aria-current': selected === place(record) && 'true',
  });
  if (scan.matches.length === 0 && scan.state !== 'complete') return null;
  return table(
    scan.matches,
    [
      ['Partition', (record) => record.partition, 'number'],
      ['Offset', (record) => h('a', opener(record), record.offset), 'number'],
      ['Time (UTC)', (record) => format.time(record.timestamp), 'nowrap'],
      ['Key', (record) => h('div.clip', {}, preview(record, 'key')), 'mono.key'],
      ['Value', (record) => h('a.clip', { ...opener(record), tabindex: -1 }, preview(record, 'value')), 'mono.value'],
    ],
    'No record matches.',
    place,
  );
}

/**
 * @param {string} topic
 * @param {string} place PARTITION/OFFSET
 */
function recordCard(topic, place) {
  const [partition, offset] = place.split('/');
  const source = watch('api/records', { topic, partition, offset, limit: 1 }, 0, `record ${place}`);
  return card(
    `Partition ${partition}, offset ${offset}`,
    loaded(source, (page) => recordView(page.records[0], offset)),
    button('Browse from here', href(['topics', topic, partition, 'records'], { offset })),
    button('Close', hrefWith({ record: null })),
  );
}

/** @param {string} topic */
export function searchPage(topic) {
  const { record, ...conditions } = route().parameters;
  const address = hrefWith({ record: null });
  const top = [topicHeading(topic), form(topic)];
  if (Object.keys(conditions).length === 0)
    return [top, card('Matches', empty('A record must meet every condition. Without one, all records match.'))];
  if (present?.address !== address) {
    present?.scan.cancel();
    present = { address, scan: new Scan(topic, conditions), isShown: true };
    present.scan.run();
  }
  present.isShown = true;
  const { scan } = present;
  return [
    top,
    h(
      'div.browser',
      { 'data-key': 'browser' },
      card(
        'Matches',
        [progress(scan), problems(scan), matchTable(scan)],
        h('span.muted', {}, 'committed records, oldest first'),
      ),
      record && recordCard(topic, record),
    ),
  ];
}
