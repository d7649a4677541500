import type { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import type { Entry } from '../raft/types.ts';
import { ENTRY_TYPES, entryTypeNumber } from './type-numbers.ts';

export function writeEntry(writer: ByteWriter, { term, index, type, data }: Entry): void {
  writer.byte(entryTypeNumber(type));
  writer.varint(term);
  writer.varint(index);
  writer.sized(data);
}

/** The entry's data is a view of the reader's buffer. Throws the reader's error. */
export function readEntry(reader: ByteReader): Entry {
  const type = reader.oneOf(ENTRY_TYPES);
  const term = reader.varint();
  const index = reader.varint();
  return { term, index, type, data: reader.sized() };
}
