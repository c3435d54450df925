// The log directories of every node.

import { watch } from './api.js';
import * as format from './format.js';
import { badge, card, heading, link, loaded, meter, notice, sentence, table } from './widgets.js';

/** @import {Directory} from './types.js' */
/** @import {Tone} from './widgets.js' */

/** @type {Record<string, [string, Tone]>} */
const STATES = { well: ['Online', 'good'], full: ['Full', 'critical'], offline: ['Offline', 'critical'] };

/**
 * The logs' share of the space that they can have: their size, and what is free beyond the reserve.
 * @param {Directory} directory
 */
function share({ bytes, free_bytes: free, reserve_bytes: reserve }) {
  if (bytes === null || free < 0) return format.count(null);
  const used = bytes / Math.max(1, bytes + Math.max(0, free - reserve));
  return [`${Math.round(100 * used)}%`, meter(used)];
}

export function disksPage() {
  return [
    heading('Disks'),
    card(
      'Log directories',
      loaded(watch('api/disks', {}, 5000), ({ nodes }) => [
        nodes.map(({ node, error }) => error && notice('warning', `Node ${node} is not shown. `, sentence(error))),
        table(
          nodes.flatMap(({ node, directories }) => directories.map((directory) => ({ node, ...directory }))),
          [
            ['Node', (row) => link(`Node ${row.node}`, ['partitions'], { node: row.node }), 'nowrap'],
            ['Directory', (row) => row.path, 'mono.name'],
            ['State', (row) => badge(...(STATES[row.state] ?? [row.state]))],
            ['Replicas', (row) => format.count(row.partitions), 'number'],
            ['Logs', (row) => format.bytes(row.bytes), 'number'],
            ['Free', (row) => format.bytes(row.free_bytes < 0 ? null : row.free_bytes), 'number'],
            ['Reserve', (row) => format.bytes(row.reserve_bytes), 'number'],
            ['Share of usable space', share, 'number'],
          ],
          'No node responds.',
          (row) => `${row.node} ${row.path}`,
        ),
      ]),
    ),
  ];
}
