// The record browser: a page of one partition by offset or time, a live tail, and one record in full.

import { watch } from './api.js';
import { h } from './dom.js';
import * as format from './format.js';
import { partitionHeading } from './partition.js';
import { recordCard, recordTable } from './record.js';
import { href, route } from './route.js';
import { button, card, choice, loaded, notice } from './widgets.js';

/** @import {Attributes} from './dom.js' */
/** @import {Records} from './types.js' */

/**
 * @param {Records} page
 * @param {boolean} isLatest shows the newest record first
 */
function pageView(page, isLatest) {
  const { log_start_offset: start, last_stable_offset: stable, high_watermark: watermark } = page;
  const { path, parameters } = route();
  const { uncommitted } = parameters;
  const none = start === watermark ? 'The partition has no records.' : 'There are no records at this position.';
  return [
    uncommitted
      ? notice('warning', 'This list includes the records of aborted and open transactions.')
      : stable < watermark &&
        notice('info', `An open transaction hides the records from offset ${format.count(stable)} on.`),
    recordTable(isLatest ? page.records.toReversed() : page.records, none, true),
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
    parameters: { offset, before, time, tail, uncommitted },
  } = route();
  const source = watch('api/records', { topic, partition, offset, before, time, uncommitted }, tail ? 1000 : 0);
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
        loaded(source, (page) => pageView(page, isLatest)),
        h('span.muted', {}, isLatest ? 'newest first' : 'oldest first'),
        choice('uncommitted', { Committed: '', 'With uncommitted': '1' }),
      ),
      recordCard(topic, partition),
    ),
  ];
}
