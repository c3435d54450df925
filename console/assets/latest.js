// The page on which a topic opens: its newest records across all partitions.

import { h } from './dom.js';
import { Feed } from './feed.js';
import * as format from './format.js';
import { pageReader } from './reader.js';
import { recordCard, recordTable } from './record.js';
import { hrefWith, route } from './route.js';
import { topicHeading } from './topic.js';
import { partitionsCard } from './topics.js';
import { blockedNote } from './transactions.js';
import { PAGE_ROWS, card, choice, gapsNotice, loaded, skippedNotice } from './widgets.js';

/** @import {LogRecord} from './types.js' */

const ROWS_MAX = 200;

/**
 * @param {Feed} feed
 * @param {LogRecord[]} rows
 */
function feedView({ skipped, gaps, blocked, partitions }, rows) {
  const read = skipped.length > 0 ? `${format.count(partitions - skipped.length)} of ` : '';
  const none =
    skipped.length > 0 ? 'The partitions that were read have no records.' : 'The topic has no committed records.';
  return [
    skippedNotice(skipped, 'could not be read'),
    gapsNotice(gaps, 'Not shown'),
    recordTable(rows, gaps.length > 0 ? 'No record could be read.' : none),
    h(
      'p.pager',
      {},
      h('span', {}, `Read ${read}${format.plural(partitions, 'partition')}.`),
      blocked.length > 0 && `An open transaction hides newer records in ${format.partitions(blocked)}.`,
    ),
  ];
}

/** @param {string} topic */
export function latestPage(topic) {
  const { tail, rows } = route().parameters;
  const feed = pageReader(() => new Feed(topic, rows ? ROWS_MAX : PAGE_ROWS, Boolean(tail)));
  const { status } = feed.failure;
  const source = { value: feed.rows, ...(status !== 429 && feed.failure) };
  const body = loaded(source, (records) => feedView(feed, records));
  const top = [topicHeading(topic), blockedNote(topic)];
  if (status === 403) return [top, body, partitionsCard(topic)];
  return [
    top,
    h(
      'div.browser',
      { 'data-key': 'browser' },
      card(
        'Newest records',
        body,
        h(
          'span.choice',
          {},
          h('a', { href: hrefWith({ tail: null }), 'aria-current': !tail && 'true' }, 'Latest'),
          h('a.tail', { href: hrefWith({ tail: 1 }), 'aria-current': tail && 'true' }, 'Live tail'),
        ),
        choice('rows', { [`${PAGE_ROWS} rows`]: '', [`${ROWS_MAX} rows`]: String(ROWS_MAX) }),
      ),
      recordCard(topic),
    ),
  ];
}
