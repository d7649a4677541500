import { z } from 'zod';
import { decodeFrame, encodeFrame } from '../../core/clients/store-client/index.ts';
import { type Column, toEraTime, toTimeNs } from '../engine/index.ts';
import type { EndPoint, VectorWindow } from '../influxql/index.ts';
import type { FoldCall, FoldsAnswer, SeriesPoints } from './member.ts';

/* Encoders and decoders for numeric responses, in the format of frame.ts. */

const columnSchema = z.object({
  texts: z.array(z.string()).optional(),
  wide: z.array(z.tuple([z.int(), z.string()])).optional(),
});
const pointsSchema = z.object({
  series: z.array(
    z.object({
      isCut: z.boolean(),
      pieces: z.array(z.object({ era: z.int(), columns: z.array(columnSchema.nullable()) })),
    }),
  ),
});

export function encodePoints(answer: readonly SeriesPoints[]): Buffer {
  const doubles: Float64Array[] = [];
  const series = answer.map(({ isCut, pieces }) => ({
    isCut,
    pieces: pieces.map(({ era, timesNs, columns }) => {
      doubles.push(timesNs);
      return { era, columns: columns.map((column) => (column === undefined ? null : headOf(column, doubles))) };
    }),
  }));
  return encodeFrame({ series }, doubles);
}

function headOf({ values, texts, wide }: Column, doubles: Float64Array[]): z.infer<typeof columnSchema> {
  doubles.push(values);
  return {
    ...(texts === undefined ? {} : { texts: [...texts] }),
    ...(wide === undefined ? {} : { wide: [...wide].map(([row, exact]): [number, string] => [row, String(exact)]) }),
  };
}

export function decodePoints(frame: Buffer): SeriesPoints[] {
  const { header, columns: doubles } = decodeFrame(frame);
  let at = 0;
  const next = (): Float64Array => doubles[at++] as Float64Array;
  return pointsSchema.parse(header).series.map(({ isCut, pieces }) => ({
    isCut,
    pieces: pieces.map(({ era, columns }) => {
      const timesNs = next();
      return {
        era,
        timesNs,
        columns: columns.map((head): Column | undefined => {
          if (head === null) return undefined;
          const wide = head.wide && new Map(head.wide.map(([row, exact]) => [row, BigInt(exact)]));
          return { values: next(), texts: head.texts, wide };
        }),
      };
    }),
  }));
}

const foldsSchema = z.object({ rows: z.int(), isExact: z.boolean() });
const COLUMNS_PER_CALL = 4;

/** Encodes partial aggregates as four columns per series list and function: windows, values, and a selector's eras and offsets. */
export function encodeFolds({ rows, windows }: FoldsAnswer): Buffer {
  const columns = (windows ?? []).flat().flatMap((each) => {
    const times = each.flatMap(({ timeNs }) => (timeNs === undefined ? [] : [toEraTime(timeNs)]));
    return [
      Float64Array.from(each, ({ window }) => window),
      Float64Array.from(each, ({ value }) => Number(value)),
      Float64Array.from(times, ({ era }) => era),
      Float64Array.from(times, ({ offsetNs }) => offsetNs),
    ];
  });
  return encodeFrame({ rows, isExact: windows !== undefined }, columns);
}

export function decodeFolds(frame: Buffer, calls: readonly FoldCall[]): FoldsAnswer {
  const { header, columns } = decodeFrame(frame);
  const { rows, isExact } = foldsSchema.parse(header);
  if (!isExact) return { rows, windows: undefined };
  const windows: VectorWindow[][][] = [];
  for (let at = 0; at < columns.length;) {
    windows.push(
      calls.map(({ name, type }) => {
        const [numbers, values, eras, offsets] = columns.slice(at, at + COLUMNS_PER_CALL) as Float64Array[];
        at += COLUMNS_PER_CALL;
        const isBoolean = type === 'boolean' && name !== 'count';
        return Array.from(numbers as Float64Array, (window, row): VectorWindow => {
          const value = values?.[row] as number;
          const era = eras?.[row];
          const time = era === undefined ? {} : { timeNs: toTimeNs(era, offsets?.[row] as number) };
          return { window, value: isBoolean ? value !== 0 : value, ...time };
        });
      }),
    );
  }
  return { rows, windows };
}

const endsSchema = z.array(
  z
    .object({ t: z.string(), v: z.union([z.number(), z.boolean(), z.string()]).optional(), i: z.string().optional() })
    .nullable(),
);

export function encodeEnds(ends: readonly (EndPoint | undefined)[]): string {
  return JSON.stringify(
    ends.map((end) => {
      if (end === undefined) return null;
      const { timeNs, value } = end;
      return { t: String(timeNs), ...(typeof value === 'bigint' ? { i: String(value) } : { v: value }) };
    }),
  );
}

export function decodeEnds(text: string): (EndPoint | undefined)[] {
  return endsSchema.parse(JSON.parse(text)).map((end) => {
    if (end === null) return undefined;
    return { timeNs: BigInt(end.t), value: end.i === undefined ? (end.v as EndPoint['value']) : BigInt(end.i) };
  });
}
