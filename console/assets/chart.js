// A line chart of the last minutes.

import { h } from './dom.js';
import * as format from './format.js';
import { card } from './widgets.js';

/** @typedef {{name: string, values: (number | null)[]}} Series the mean, then a value for each time; null leaves a gap */

const SPAN_MIN_MS = 30000;
const COLOURS = 6;

/**
 * The top of the axis: a round number at or above the largest value.
 * @param {number} largest
 * @param {number} base 1024 for bytes
 */
function ceiling(largest, base) {
  const unit = base ** Math.floor(Math.log(largest) / Math.log(base));
  return unit * ([1, 2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600].find((step) => step * unit >= largest) ?? base);
}

/**
 * @param {number[]} xs
 * @param {(number | null)[]} ys
 */
function shapes(xs, ys) {
  /** @type {number[][][]} */
  const runs = [[]];
  ys.forEach((y, index) => (y === null ? runs.push([]) : runs[runs.length - 1].push([xs[index], y])));
  return runs
    .filter((run) => run.length > 0)
    .map((run) => {
      const line = `M${run[0]} L${run.join(' ')}`;
      return [h('path.area', { d: `${line} V100 H${run[0][0]} Z` }), h('path.line', { d: line })];
    });
}

/**
 * @param {string} title
 * @param {number[]} times Unix milliseconds, rising
 * @param {Series[]} series
 * @param {(value: number | null) => string} show
 * @param {number} base of the unit's prefixes
 */
export function chart(title, times, series, show, base = 1000) {
  const end = times.at(-1) ?? 0;
  const span = Math.max(end - (times[0] ?? 0), SPAN_MIN_MS);
  const top = ceiling(Math.max(0, ...series.flatMap(({ values }) => values.map((value) => value ?? 0))) || 1, base);
  const xs = times.map((time) => 100 - (100 * (end - time)) / span);
  /** @param {number} index */
  const tip = (index) =>
    [
      `${format.time(times[index]).slice(11, 19)} UTC`,
      ...series.map(({ name, values }) => `${name}: ${show(values[index + 1])}`),
    ].join('\n');
  const legend = series.map(({ name, values }, index) =>
    h(
      `span.legend.series${index % COLOURS}`,
      {},
      `${name} `,
      h('strong', {}, times.length > 1 ? show(values.at(-1) ?? null) : `mean ${show(values[0])}`),
    ),
  );
  return card(
    title,
    h(
      'div.chart',
      {},
      h('div.legends', {}, legend),
      h(
        'div.ticks',
        {},
        [top, top / 2, 0].map((value) => h('span', {}, value ? show(value) : '0')),
      ),
      h(
        'svg',
        { viewBox: '0 0 100 100', preserveAspectRatio: 'none', role: 'img', 'aria-label': title },
        h('path.grid', { d: 'M0,0 H100 M0,50 H100 M0,100 H100' }),
        series.map(({ values: [mean, ...values] }, index) =>
          h(
            `g.series${index % COLOURS}`,
            {},
            mean !== null && h('path.mean', { d: `M0,${100 - (100 * mean) / top} H100` }, h('title', {}, show(mean))),
            shapes(
              xs,
              values.map((value) => (value === null ? null : 100 - (100 * value) / top)),
            ),
          ),
        ),
        xs
          .slice(1)
          .map((x, index) =>
            h('rect.hover', { x: xs[index], width: x - xs[index], height: 100 }, h('title', {}, tip(index + 1))),
          ),
      ),
      h('span.axis', {}, h('span', {}, `${format.duration(Math.round(span / 1000) * 1000)} ago`), h('span', {}, 'now')),
    ),
    h('span.muted', {}, 'dashed: the mean since the nodes started'),
  );
}
