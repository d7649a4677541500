export {
  decodeDelta,
  encodeDelta,
  readDelta,
  readEntries,
  unknownDeltaFormat,
  writeDelta,
  writeEntries,
} from './delta-codec.ts';
export { readFloor, writeFloor } from './floor-codec.ts';
export { isStorable, VALUE_BYTES_MAX } from './value-codec.ts';
export { readReplica, readVector, writeVector } from './vector-codec.ts';
