// Rates and latencies of the whole cluster, from the differences between two samples of each node's counters.

import { watch } from './api.js';
import { chart } from './chart.js';
import { h } from './dom.js';
import * as format from './format.js';
import { heading, notice, sentence } from './widgets.js';

/** @import {NodeMetrics} from './types.js' */
/** @typedef {Record<string, number>} Rates the increase of each counter per second */
/** @typedef {{time: number, nodes: Map<number, Rates>, total: Rates}} Point */

const EVERY_MS = 2000;
const HISTORY_MS = 300000;
const GAP_MS = 20000; // samples that are further apart are not joined
const BUCKET = /^stele_request_us_bucket\{le="(\d+)"\}$/;

/** @type {Point[]} */
let points = [];
/** @type {{time: number, nodes: NodeMetrics[]}} */
let last = { time: 0, nodes: [] };

/** @type {Point} the means since each node started, which the first sample already gives */
let means = { time: 0, nodes: new Map(), total: {} };

/**
 * @param {NodeMetrics[]} nodes
 * @param {(node: number) => Pick<NodeMetrics, 'uptime_ms' | 'metrics'> | undefined} earlier
 */
function ratesSince(nodes, earlier) {
  /** @type {Point} */
  const point = { time: Date.now(), nodes: new Map(), total: {} };
  for (const now of nodes) {
    const before = earlier(now.node);
    const ms = (now.uptime_ms ?? 0) - (before?.uptime_ms ?? Infinity);
    if (!before || ms <= 0) continue; // down or restarted
    /** @type {Rates} */
    const rates = {};
    for (const [name, value] of Object.entries(now.metrics)) {
      rates[name] = (1000 * Math.max(value - (before.metrics[name] ?? 0), 0)) / ms;
      point.total[name] = (point.total[name] ?? 0) + rates[name];
    }
    point.nodes.set(now.node, rates);
  }
  return point;
}

/** @param {NodeMetrics[]} nodes */
function addSample(nodes) {
  const point = ratesSince(Date.now() - last.time < GAP_MS ? nodes : [], (id) =>
    last.nodes.find(({ node }) => node === id),
  );
  means = ratesSince(nodes, () => ({ uptime_ms: 0, metrics: {} }));
  points = [...points.filter(({ time }) => time > point.time - HISTORY_MS), point];
  last = { time: point.time, nodes };
}

/** Keeps the history up to date, and returns what prevents that. */
function collect() {
  const { value, error, status } = watch('api/metrics', {}, EVERY_MS);
  if (value && value.nodes !== last.nodes) addSample(value.nodes);
  if (error) return status !== 0 && notice('warning', 'The charts are out of date. ', sentence(error));
  return value?.nodes.map(
    (node) => node.error && notice('warning', `The charts do not include node ${node.node}: ${node.error}.`),
  );
}

/**
 * Interpolates within a bucket, as Prometheus does.
 * @param {Rates} rates
 * @param {number} share
 * @returns {number | null} milliseconds
 */
function quantile(rates, share) {
  const rank = share * rates.stele_request_us_count;
  let [lower, below] = [0, 0];
  for (const [name, count] of rank > 0 ? Object.entries(rates) : []) {
    const bound = Number(BUCKET.exec(name)?.[1]);
    if (!bound) continue;
    if (count >= rank) return (lower + ((bound - lower) * (rank - below)) / (count - below)) / 1000;
    [lower, below] = [bound, count];
  }
  return lower / 1000 || null;
}

/**
 * @param {Rates} rates
 * @param {string} histogram
 * @returns {number | null} milliseconds
 */
function mean(rates, histogram) {
  const count = rates[`${histogram}_us_count`];
  return count > 0 ? rates[`${histogram}_us_sum`] / count / 1000 : null;
}

/**
 * @param {Rates} rates
 * @param {string} prefix
 */
function sum(rates, prefix) {
  return Object.entries(rates).reduce((total, [name, rate]) => total + (name.startsWith(prefix) ? rate : 0), 0);
}

/** @param {Rates} rates */
function produced(rates) {
  return Math.max(rates.stele_log_appended_bytes_total - rates.stele_replication_received_bytes_total, 0);
}

/** @param {Rates} rates */
function consumed(rates) {
  return Math.max(rates.stele_log_read_bytes_total - rates.stele_replication_sent_bytes_total, 0);
}

/** @param {Record<string, (rates: Rates) => number | null>} lines */
function ofCluster(lines) {
  return Object.entries(lines).map(([name, value]) => ({
    name,
    values: [means, ...points].map((point) => (point.nodes.size > 0 ? value(point.total) : null)),
  }));
}

/** @param {(rates: Rates) => number | null} value */
function ofNodes(value) {
  return last.nodes.map(({ node }) => ({
    name: `Node ${node}`,
    values: [means, ...points].map((point) => point.nodes.get(node)).map((rates) => (rates ? value(rates) : null)),
  }));
}

const times = () => points.map((point) => point.time);
/** @param {(value: number | null) => string} show */
const perSecond = (show) => (/** @type {number | null} */ value) => show(value) + (value === null ? '' : '/s');

function mainCharts() {
  return [
    chart(
      'Throughput',
      times(),
      ofCluster({
        Produced: produced,
        Consumed: consumed,
        Replicated: (rates) => rates.stele_replication_received_bytes_total,
      }),
      perSecond(format.bytes),
      1024,
    ),
    chart(
      'Request latency',
      times(),
      ofCluster({
        p50: (rates) => quantile(rates, 0.5),
        p99: (rates) => quantile(rates, 0.99),
      }),
      format.duration,
    ),
  ];
}

export function overviewCharts() {
  collect(); // the doctor and the table of nodes report what is missing
  return h('div.charts', { 'data-key': 'charts' }, mainCharts());
}

export function metricsPage() {
  return [
    heading('Metrics', null, h('span.muted.end', {}, 'All nodes, up to 5 minutes, collected while this page is open')),
    collect(),
    h(
      'div.charts',
      { 'data-key': 'charts' },
      mainCharts(),
      chart('Produced by node', times(), ofNodes(produced), perSecond(format.bytes), 1024),
      chart(
        'p99 latency by node',
        times(),
        ofNodes((rates) => quantile(rates, 0.99)),
        format.duration,
      ),
      chart(
        'Requests',
        times(),
        ofCluster({
          All: (rates) => sum(rates, 'stele_requests_total'),
          Produce: (rates) => sum(rates, 'stele_requests_total{api="produce"}'),
          Fetch: (rates) => sum(rates, 'stele_requests_total{api="fetch"}'),
          Errors: (rates) => sum(rates, 'stele_request_errors_total'),
        }),
        perSecond(format.amount),
      ),
      chart(
        'Mean disk latency',
        times(),
        ofCluster({
          Append: (rates) => mean(rates, 'stele_request_append'),
          Flush: (rates) => mean(rates, 'stele_log_flush'),
        }),
        format.duration,
      ),
    ),
  ];
}
