// The open transactions, and the partitions in which they block read_committed consumers.

import { watch } from './api.js';
import { h } from './dom.js';
import * as format from './format.js';
import { route } from './route.js';
import { quoted, stele } from './shell.js';
import { badge, card, commands, copyable, filter, heading, link, loaded, notice, pager, table } from './widgets.js';

/** @import {Blocker, Transaction} from './types.js' */

const NOTED_MS = 1000; // Every transaction blocks its partitions for a moment.

/** @param {Blocker} blocker */
function owner(blocker) {
  return blocker.transactional_id ?? `producer id ${blocker.producer_id}`;
}

/** @param {Blocker} blocker */
function blockerStatus({ status, reason, topic, partition, start_offset: offset }) {
  if (status === 'live') return badge('Open', 'info');
  const command = stele(`txn abort --topic=${quoted(topic)} --partition=${partition} --start-offset=${offset}`);
  return [
    status === 'hanging' ? badge('Hanging', 'critical') : badge('Not verified', 'warning'),
    h('span.muted', {}, ` ${reason}`),
    status === 'hanging' && copyable(command),
  ];
}

/** @param {Transaction} transaction */
function transactionState({ state }) {
  if (state === 'Ongoing') return badge('Open', 'info');
  return badge(state === 'PrepareCommit' ? 'Committing' : 'Aborting');
}

/** @param {Transaction} transaction */
function timeLeft({ state, open_ms: openMs, timeout_ms: timeoutMs }) {
  return state === 'Ongoing' ? format.duration(Math.max(timeoutMs - openMs, 0)) : null;
}

/**
 * Names the transaction that blocks the topic worst. A user who may not describe the cluster sees nothing.
 * @param {string} topic
 */
export function blockedNote(topic) {
  const blocker = watch('api/blockers', { topic, limit: 1 }, 10000).value?.blocks[0];
  const hangs = blocker?.status === 'hanging';
  if (!blocker || (!hangs && blocker.blocked_ms < NOTED_MS)) return null;
  return notice(
    hangs ? 'critical' : 'info',
    `${hangs ? 'A hanging' : 'An open'} transaction of `,
    h('strong', {}, owner(blocker)),
    ` has blocked read_committed consumers of partition ${blocker.partition}`,
    ` at offset ${format.count(blocker.start_offset)} for ${format.duration(blocker.blocked_ms)}. `,
    link('Show the blocked partitions.', ['transactions'], { filter: `${topic}-` }),
  );
}

export function transactionsPage() {
  const { filter: text, first, open } = route().parameters;
  const blockers = watch('api/blockers', { filter: text, first }, 3000);
  const transactions = watch('api/transactions', { filter: text, first: open }, 3000);
  return [
    heading('Transactions'),
    card(
      'Blocked partitions',
      [
        blockers.value?.all_partitions_checked === false &&
          notice('warning', 'Some partitions are missing: they are offline, or their leader did not respond.'),
        loaded(blockers, ({ blocks }) =>
          table(
            blocks,
            [
              ['Partition', (row) => link(`${row.topic}/${row.partition}`, ['topics', row.topic, row.partition])],
              ['From offset', (row) => format.count(row.start_offset), 'number'],
              ['Blocked for', (row) => format.duration(row.blocked_ms), 'number'],
              ['Transaction', owner, 'name'],
              ['Status', blockerStatus],
            ],
            text || first ? 'No blocked partition matches.' : 'No transaction blocks read_committed consumers.',
            (row) => `${row.topic}-${row.partition}`,
          ),
        ),
        pager(blockers.value),
      ],
      filter('Filter by id or partition'),
    ),
    card('Open transactions', [
      loaded(transactions, (page) =>
        table(
          page.transactions,
          [
            ['Transactional id', (row) => row.transactional_id, 'name'],
            ['State', transactionState],
            ['Open for', (row) => format.duration(row.open_ms), 'number'],
            ['Times out in', timeLeft, 'number'],
            ['Partitions', (row) => format.count(row.partition_count), 'number'],
            ['Producer id', (row) => row.producer_id, 'number'],
            ['Coordinator', (row) => row.coordinator, 'number'],
            ['', (row) => commands({ 'Abort the transaction': stele('txn abort', row.transactional_id) })],
          ],
          text || open ? 'No transactional id matches.' : 'No transaction is open.',
          (row) => row.producer_id,
        ),
      ),
      pager(transactions.value, 'open'),
    ]),
  ];
}
