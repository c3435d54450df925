// Properties of the console's decoders on generated, truncated and random bytes:  node console/test/test_payload.js [SEED]

import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { test } from 'node:test';

import { decode, hexDump, indented, unescaped } from '../assets/payload.js';
import { DEPTH_MAX, fields, lines } from '../assets/protobuf.js';

let state = Number(process.argv[2] ?? 1);

/** A whole number from 0 to before `limit`. */
function random(limit) {
  state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
  return Math.floor((state / 2 ** 32) * limit);
}

const pick = (items) => items[random(items.length)];
const times = (count, make) => Array.from({ length: count }, make);
const word = () => times(1 + random(12), () => pick([...'abcXYZ 09"\\ü東😀'])).join('');
const frame = (id, bytes) => [0, id >>> 24, (id >>> 16) & 255, (id >>> 8) & 255, id & 255, ...bytes];

function varint(number) {
  const value = BigInt.asUintN(64, BigInt(number));
  return value < 128n ? [Number(value)] : [Number(value & 127n) | 128, ...varint(value >> 7n)];
}

const delimited = (number, bytes) => [...varint(number * 8 + 2), ...varint(bytes.length), ...bytes];

/** Returns a field's bytes, and what they must decode to. */
function anyField(depth) {
  const number = pick([1, 2, 15, 16, 2047, 2 ** 29 - 1]);
  const kind = random(depth < 4 ? 4 : 3);
  if (kind === 0) {
    const value = pick([0n, 127n, 128n, -1n, 2n ** 53n + 1n, -(2n ** 63n), BigInt(random(2 ** 32))]);
    return [[...varint(number * 8), ...varint(value)], { number, value: String(value) }];
  }
  if (kind === 1) {
    const real = Float64Array.of(random(10000) / 100);
    const value = `${real[0]} (or int64 ${new BigInt64Array(real.buffer)[0]})`;
    return [[...varint(number * 8 + 1), ...new Uint8Array(real.buffer)], { number, value }];
  }
  if (kind === 2) {
    const text = word();
    return [delimited(number, Buffer.from(text)), { number, value: JSON.stringify(text) }];
  }
  const [bytes, value] = anyMessage(depth + 1);
  return [delimited(number, bytes), { number, value }];
}

/** Its first field keeps it from also being text. */
function anyMessage(depth = 1) {
  const parts = [[[8, 1], { number: 1, value: '1' }], ...times(random(5), () => anyField(depth))];
  return [parts.flatMap(([bytes]) => bytes), parts.map(([, field]) => field)];
}

/** Decodes a value as the node sends it. */
function decodeBytes(bytes, size) {
  const buffer = Buffer.from(bytes);
  const value = isUtf8(buffer) ? { value: buffer.toString() } : { value_base64: buffer.toString('base64') };
  return decode({ ...value, value_bytes: size }, 'value');
}

test('a message decodes to its fields, with and without framing', () => {
  for (let run = 0; run < 500; run++) {
    const [bytes, message] = anyMessage();
    assert.deepEqual(fields(Uint8Array.from(bytes), bytes.length), message);
    const id = 1 + random(2 ** 31 - 1);
    const indexes = pick([[0], [2, 2], [4, 0, 6]]);
    for (const [value, schemaId] of [[bytes], [frame(id, [...indexes, ...bytes]), id]]) {
      const payload = decodeBytes(value);
      assert.deepEqual([payload.kind, payload.schemaId], ['Protobuf', schemaId]);
      assert.equal(payload.text, lines(message).join('\n'));
    }
  }
});

test('a truncated message keeps its first fields', () => {
  for (let run = 0; run < 100; run++) {
    const [bytes, message] = anyMessage();
    for (let count = 2; count < bytes.length; count++) {
      const start = Uint8Array.from(bytes.slice(0, count));
      const found = fields(start, bytes.length);
      assert.deepEqual(found.slice(0, -1), message.slice(0, found.length - 1));
      assert.equal(found.at(-1).number, message[found.length - 1].number);
      // Without the whole size, only an end between two fields is valid.
      const whole = fields(start, count);
      if (whole) assert.deepEqual(whole, message.slice(0, whole.length));
    }
  }
});

test('any bytes decode, and none is lost', () => {
  for (let run = 0; run < 5000; run++) {
    const source = random(2) ? times(random(40), () => random(pick([3, 128, 256]))) : anyMessage()[0];
    const changed = source.map((byte) => (random(20) === 0 ? random(256) : byte));
    const whole = random(3) === 0 ? frame(random(3), changed) : changed;
    const bytes = whole.slice(0, pick([whole.length, random(whole.length)]));
    const payload = decodeBytes(bytes, pick([undefined, whole.length, 2 ** 30]));
    assert.deepEqual([...(payload.bytes ?? Buffer.from(payload.text))], bytes);
    assert.ok(payload.text.length <= 100 * bytes.length);
    const dump = hexDump(Uint8Array.from(bytes)).split('\n');
    assert.deepEqual(
      [...Buffer.from(dump.map((line) => line.slice(7, 31).replaceAll(' ', '')).join(''), 'hex')],
      bytes,
    );
  }
});

test('nesting is limited', () => {
  let bytes = [8, 1];
  for (let depth = 0; depth < 2000; depth++) bytes = delimited(1, bytes);
  assert.equal(lines(fields(Uint8Array.from(bytes), bytes.length)).length, 2 * DEPTH_MAX - 1);
});

test('JSON keeps its meaning when it is made readable', () => {
  const ascii = (json) => json.replace(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
  for (let run = 0; run < 1000; run++) {
    const value = { [word()]: [word(), {}, pick(['\\u00fc', '\u0000', '\u202e', '\ud83d'])], city: 'Zürich 😀' };
    const json = ascii(JSON.stringify(value));
    const shown = unescaped(indented(json));
    assert.deepEqual(JSON.parse(shown), value);
    assert.ok(shown.includes('"city": "Zürich 😀"') && !/(?!\n)\p{C}/u.test(shown), shown);
    const start = json.slice(0, random(json.length));
    assert.equal(ascii(unescaped(indented(start))), start);
    const { kind, text, schemaId } = decodeBytes(frame(7, Buffer.from(json)));
    assert.deepEqual([kind, text, schemaId], ['text', json, 7]);
  }
});

test('text stays text, and other data shows its strings', () => {
  for (const text of [
    'hi',
    'P1',
    '\nline',
    '8=FIX.4.4\x019=12\x01',
    '\x1b[31mred\x1b[0m',
    `\n{"a":"${'x'.repeat(116)}"}`,
  ])
    assert.deepEqual(decodeBytes(Buffer.from(text)), { kind: 'text', text });
  const avro = decodeBytes(frame(42, [14, ...Buffer.from('Zürich'), 0xc8, 1, 6, ...Buffer.from('NEW')]));
  assert.deepEqual([avro.kind, avro.schemaId, avro.text], ['binary', 42, 'Zürich\nNEW']);
  assert.equal(decodeBytes([0, 0, 0, 0, 0, 0, 0, 42]).schemaId, undefined);
  assert.equal(decodeBytes(delimited(1, Buffer.from('x'.repeat(40)))).text, `1: "${'x'.repeat(40)}"`);
});
