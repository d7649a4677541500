import type { ParsedLine } from '../../../core/line-protocol/index.ts';
import { escapeName } from '../../../core/store-client/index.ts';
import type { Layout, MeasurementRecord } from '../catalogue/index.ts';
import type { FieldType } from '../types.ts';

/** Layouts cached per measurement; the cache is cleared when full. */
const LAYOUTS_MAX = 256;

/** The cached field layout of a line, shared by lines with the same fields in the same order. All its fields must exist. */
export function layoutOf(measurement: MeasurementRecord, line: ParsedLine): Layout {
  const { layouts, fields } = measurement;
  const signature = JSON.stringify(line.names);
  let layout = layouts.get(signature);
  if (layout === undefined) {
    if (layouts.size >= LAYOUTS_MAX) layouts.clear();
    layout = {
      names: line.names.map((name) => Buffer.from(`${escapeName(name)}=`)),
      types: line.names.map((name) => fields.get(name)?.type as FieldType),
      places: line.names.map((name) => fields.get(name)?.id as number),
    };
    layouts.set(signature, layout);
  }
  return layout;
}
