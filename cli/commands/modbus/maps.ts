import { Document, isMap, isSeq } from 'yaml';
import { printResult, table } from '../../../core/base/command/output.ts';
import { loadMap, type RegisterMap, SHIPPED_MAPS } from '../../../core/inputs/modbus/index.ts';

export function maps(name: string | undefined, { json }: { json: boolean }): number {
  const list = Object.entries(SHIPPED_MAPS).map(([name, { description = '', registers }]) => ({
    name,
    description,
    points: registers.length,
  }));
  const map = name === undefined ? undefined : loadMap(name);
  const rows = list.map(({ name, points, description }) => [name, `${points}`, description]);
  const text = map === undefined ? table(['MAP', 'POINTS', 'DEVICE'], rows) : yamlOf(map);
  return printResult(json, map ?? list, text);
}

/** One point on each line. */
function yamlOf(map: RegisterMap): string {
  const document = new Document(map);
  const registers = document.get('registers');
  for (const point of isSeq(registers) ? registers.items : []) if (isMap(point)) point.flow = true;
  return document.toString({ lineWidth: 0 }).trimEnd();
}
