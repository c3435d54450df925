// The overview's card of the backup.

import { watch } from './api.js';
import { h } from './dom.js';
import * as format from './format.js';
import { badge, card, commands, empty, link, loaded, notice, sentence, table } from './widgets.js';

/** @import {Backup} from './types.js' */

const TOPICS_SHOWN = 5;
/** @type {Record<string, [string, import('./widgets.js').Tone]>} */
const STATES = {
  off: ['Off', ''],
  current: ['Current', 'good'],
  behind: ['Waiting for an upload', 'info'],
  missing: ['Not in the backup yet', 'info'],
  superseded: ['Backed-up records lost', 'warning'],
  unknown: ['Not known', 'warning'],
  failing: ['Failing', 'critical'],
};

/** @param {Backup} backup */
function backupView(backup) {
  const { snapshot_ms: newest, oldest_snapshot_ms: oldest, lost_offsets: lost, topics, total } = backup;
  if (backup.state === 'off') return empty('To turn it on, set remote.storage.url and remote.backup.enable=true.');
  const isFailing = backup.state === 'failing';
  const loss = `A restore would now lose ${format.plural(lost ?? 0, 'offset')}${isFailing ? ' or more, or fail' : ''}. `;
  const points =
    `${isFailing ? 'Points in time that were uploaded' : 'Points in time to restore'}: ${oldest === null ? '' : `from ${format.time(oldest).slice(0, 19)} `}` +
    `up to ${format.time(newest).slice(0, 19)} UTC, ${format.ago(newest)}. `;
  return [
    backup.failure && notice('critical', sentence(backup.failure)),
    backup.state === 'unknown' && notice('warning', sentence(backup.reason)),
    backup.hidden_topics > 0 && notice('info', `You may not describe ${format.plural(backup.hidden_topics, 'topic')}.`),
    h(
      'p.finding',
      {},
      newest === null ? 'There is nothing to restore yet. ' : points,
      lost === null ? 'The loss is not known. ' : loss,
      `The upload interval is ${format.duration(backup.interval_ms)}. Only an audit notices missing records in the bucket.`,
    ),
    total > 0 &&
      table(
        topics,
        [
          [
            total > topics.length ? `Topic (the worst ${topics.length} of ${format.count(total)})` : 'Topic',
            (row) => link(row.topic, ['topics', row.topic, 'partitions']),
          ],
          [
            'State',
            (row) => [badge(...STATES[row.state]), row.failure && h('span.muted', {}, ` ${row.failure}`)],
            'name',
          ],
          ['Would lose', (row) => format.count(row.lost_offsets), 'number'],
        ],
        '',
      ),
    commands({
      'Upload what waits': 'stele backup now',
      'List every point in time, and what was deleted between them': 'stele backup list --all',
      'Check the bucket now': 'stele backup status',
    }),
  ];
}

export function backupCard() {
  const source = watch('api/backup', { limit: TOPICS_SHOWN }, 10000);
  return card(
    'Backup',
    loaded(source, backupView),
    source.value && !source.error && badge(...STATES[source.value.state]),
  );
}
