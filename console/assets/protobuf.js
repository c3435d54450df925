// Reads Protobuf's wire format without a schema. It uses nothing of the browser.

/** @typedef {{number: number, value: string | Field[]}} Field the value is text to show, or a nested message */
/** @typedef {{bytes: Uint8Array, at: number}} Cursor */

export const DEPTH_MAX = 16;
const NUMBER_MAX = 2 ** 29 - 1;
const HEX_BYTES_MAX = 64;
const [VARINT, FIXED64, LENGTH, FIXED32] = [0, 1, 2, 5];
const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const lenient = new TextDecoder('utf-8', { ignoreBOM: true });

/** @param {Uint8Array} bytes */
export function hex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');
}

/**
 * Returns nothing if the bytes are not UTF-8, or have other control characters than white space.
 * @param {Uint8Array} bytes
 * @param {boolean} isTruncated the last character may be incomplete
 */
export function printable(bytes, isTruncated) {
  try {
    const text = isTruncated ? lenient.decode(bytes).replace(/\ufffd$/, '') : strict.decode(bytes);
    return /(?![\t\n\r])\p{Cc}/u.test(text) || (isTruncated && text.includes('\ufffd')) ? undefined : text;
  } catch {
    return undefined;
  }
}

/**
 * Returns nothing for a varint that no encoder writes, and moves past the end for one that is incomplete.
 * @param {Cursor} cursor
 */
function varint(cursor) {
  let value = 0n;
  for (let shift = 0n; shift < 64n; shift += 7n) {
    const byte = cursor.bytes[cursor.at++];
    if (byte === undefined || (byte === 0 && shift > 0n)) return undefined;
    value |= BigInt(byte & 0x7f) << shift;
    if (byte < 0x80) return value < 2n ** 64n ? value : undefined;
  }
  return undefined;
}

/**
 * The wire format does not say whether it is an integer or a floating-point number, so this gives both.
 * @param {Cursor} cursor
 * @param {4 | 8} size
 */
function fixed(cursor, size) {
  const { bytes, at } = cursor;
  cursor.at += size;
  if (cursor.at > bytes.length) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset + at, size);
  return size === 8
    ? `${view.getFloat64(0, true)} (or int64 ${view.getBigInt64(0, true)})`
    : `${Number(view.getFloat32(0, true).toPrecision(7))} (or int32 ${view.getInt32(0, true)})`;
}

/**
 * @param {Uint8Array} bytes
 * @param {number} size
 * @param {number} depth
 */
function delimited(bytes, size, depth) {
  const more = bytes.length < size ? '…' : '';
  const text = printable(bytes, more !== '');
  // A message whose first field is a long string starts with a newline, and can be all text.
  const isText = text !== undefined && text[0] !== '\n';
  const nested = isText || depth === DEPTH_MAX ? undefined : fields(bytes, size, depth + 1);
  if (nested) return nested;
  if (text !== undefined) return JSON.stringify(text) + more;
  return `<${hex(bytes.subarray(0, HEX_BYTES_MAX))}${size > HEX_BYTES_MAX ? '…' : more}>`;
}

/**
 * @param {Cursor} cursor
 * @param {number} size
 * @param {number} depth
 * @returns {Field | undefined}
 */
function field(cursor, size, depth) {
  const tag = varint(cursor) ?? 0n;
  const [number, type] = [Number(tag >> 3n), Number(tag & 7n)];
  if (number === 0 || number > NUMBER_MAX) return undefined;
  if (type === FIXED64 || type === FIXED32) {
    const value = fixed(cursor, type === FIXED64 ? 8 : 4);
    return value === undefined ? undefined : { number, value };
  }
  const value = type === VARINT || type === LENGTH ? varint(cursor) : undefined;
  if (value === undefined) return undefined;
  if (type === VARINT) return { number, value: String(BigInt.asIntN(64, value)) };
  const start = cursor.at;
  if (value > size - start) return undefined;
  cursor.at += Number(value);
  return { number, value: delimited(cursor.bytes.subarray(start, cursor.at), Number(value), depth) };
}

/**
 * Returns nothing unless the bytes are a message with at least one field.
 * @param {Uint8Array} bytes
 * @param {number} size of the whole message, of which `bytes` may be only the start
 * @returns {Field[] | undefined}
 */
export function fields(bytes, size, depth = 1) {
  const cursor = { bytes, at: 0 };
  const found = [];
  while (cursor.at < bytes.length) {
    const next = field(cursor, size, depth);
    if (next) found.push(next);
    else if (cursor.at <= bytes.length || cursor.at > size) return undefined;
  }
  return found.length > 0 ? found : undefined;
}

/**
 * The same for a schema registry's payload, which starts with the indexes of the message's type in its schema.
 * @param {Uint8Array} bytes
 * @param {number} size
 */
export function fieldsAfterIndexes(bytes, size) {
  const cursor = { bytes, at: 0 };
  const count = varint(cursor) ?? 1n; // zigzag, so an odd number is negative
  if (count % 2n === 1n || count / 2n > DEPTH_MAX) return undefined;
  for (let left = count / 2n; left > 0n; left--) {
    if ((varint(cursor) ?? 1n) % 2n === 1n) return undefined;
  }
  return fields(bytes.subarray(cursor.at), size - cursor.at);
}

/**
 * One line for each field, as `protoc --decode_raw` prints them.
 * @param {Field[]} message
 * @returns {string[]}
 */
export function lines(message, indent = '') {
  return message.flatMap(({ number, value }) =>
    typeof value === 'string'
      ? `${indent}${number}: ${value}`
      : [`${indent}${number} {`, ...lines(value, `${indent}  `), `${indent}}`],
  );
}
