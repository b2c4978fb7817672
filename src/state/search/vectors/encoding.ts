/**
 * Converts vectors from the element types of FT.CREATE to doubles. A vector in a hash or in a query
 * is a blob of little-endian elements. A vector in a JSON document is an array of numbers, which
 * are rounded to the element type, so that both forms give the same distances.
 * @module
 */
import type { VectorOptions, VectorType } from "../schema/definition.ts";

interface ElementCodec {
  readonly bytes: number;
  read(view: DataView, at: number): number;
  /** Returns a value that is not finite if the number is out of range. */
  round(value: number): number;
}

const converter = new DataView(new ArrayBuffer(4));

/** A bfloat16 is the upper half of a float32. */
function fromBfloat16(bits: number): number {
  converter.setUint32(0, bits << 16);
  return converter.getFloat32(0);
}

/** Rounds to the nearest value, and a tie to the even one. */
function roundToBfloat16(value: number): number {
  converter.setFloat32(0, value);
  const bits = converter.getUint32(0);
  return fromBfloat16((bits + 0x7fff + ((bits >>> 16) & 1)) >>> 16);
}

const integerIn =
  (min: number, max: number) =>
  (value: number): number =>
    Number.isInteger(value) && value >= min && value <= max ? value : Number.NaN;

const codecs: Readonly<Record<VectorType, ElementCodec>> = {
  FLOAT32: { bytes: 4, read: (view, at) => view.getFloat32(at, true), round: Math.fround },
  FLOAT64: { bytes: 8, read: (view, at) => view.getFloat64(at, true), round: (value) => value },
  FLOAT16: { bytes: 2, read: (view, at) => view.getFloat16(at, true), round: Math.f16round },
  BFLOAT16: {
    bytes: 2,
    read: (view, at) => fromBfloat16(view.getUint16(at, true)),
    round: roundToBfloat16,
  },
  INT8: { bytes: 1, read: (view, at) => view.getInt8(at), round: integerIn(-128, 127) },
  UINT8: { bytes: 1, read: (view, at) => view.getUint8(at), round: integerIn(0, 255) },
};

/** Larger elements are refused, so that sums of their squares stay finite. */
const elementMax = 1e150;

/** The size of a blob that holds one vector. */
export function blobBytesOf({ elementType, dimensions }: VectorOptions): number {
  return codecs[elementType].bytes * dimensions;
}

/** @param blob - Must have the size `blobBytesOf(options)`. */
export function decodeVector(
  blob: Buffer,
  options: VectorOptions,
  vector: Float64Array = new Float64Array(options.dimensions),
): Float64Array {
  const { bytes, read } = codecs[options.elementType];
  const view = new DataView(blob.buffer, blob.byteOffset, blob.length);
  for (let n = 0; n < vector.length; n++) vector[n] = read(view, n * bytes);
  return vector;
}

/** Rounds the elements in place. */
export function roundVector(vector: Float64Array, { elementType }: VectorOptions): Float64Array {
  const { round } = codecs[elementType];
  for (let n = 0; n < vector.length; n++) vector[n] = round(vector[n]);
  return vector;
}

/** False if an element is NaN, infinite or too large. */
export function isFiniteVector(vector: Float64Array): boolean {
  for (let n = 0; n < vector.length; n++) if (!(Math.abs(vector[n]) <= elementMax)) return false;
  return true;
}
