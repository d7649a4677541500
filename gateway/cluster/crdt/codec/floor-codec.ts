import type { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import { HLC_COUNTS } from '../../../../core/base/time/index.ts';
import type { Floor } from '../core/floor.ts';
import { readVector, writeVector } from './vector-codec.ts';

export function writeFloor(writer: ByteWriter, { vector, epoch, stampMs }: Floor): void {
  writeVector(writer, vector);
  writer.varint(epoch);
  writer.varint(stampMs * HLC_COUNTS);
}

export function readFloor(reader: ByteReader, fault: (detail: string) => Error): Floor {
  return { vector: readVector(reader, fault), epoch: reader.varint(), stampMs: reader.varint() / HLC_COUNTS };
}
