/* What each meter measures, as its owner has stated. The console's page imports this file too. */

export const ROLES = ['grid', 'export', 'solar', 'consumer', 'water', 'gas'] as const;
export type Role = (typeof ROLES)[number];
/** The roles that can have submeters. */
export const NESTING_ROLES: readonly string[] = ['consumer', 'water', 'gas'];
/** A meter's unit must convert to one of these. */
export const ROLE_UNITS = {
  grid: ['kWh'],
  export: ['kWh'],
  solar: ['kWh'],
  consumer: ['kWh'],
  water: ['L'],
  gas: ['m³', 'kWh'],
} as const;

export type MeterKey = { device: string; metric: string };
export interface Meter extends MeterKey {
  role: Role;
  /** A meter of the same role that also counts what this one counts. */
  parent?: MeterKey | undefined;
}

export const meterId = ({ device, metric }: MeterKey): string => `${device}:${metric}`;

export function meterKeyOf(id: string): MeterKey {
  const [, device = id, metric = ''] = /^(.+?):(.+)$/.exec(id) ?? [];
  return { device, metric };
}

/** Nearest first. In a cycle, they include the meter itself. */
export function ancestorsOf(meter: Meter, all: readonly Meter[]): Meter[] {
  const found: Meter[] = [];
  for (let { parent } = meter; ; ) {
    const next = all.find(({ device, metric }) => device === parent?.device && metric === parent.metric);
    if (next?.role !== meter.role || found.includes(next)) return found;
    found.push(next);
    parent = next.parent;
  }
}

/** The kept meters, each below its nearest kept ancestor. A cycle is cut above its first meter. */
export function treeOf(all: readonly Meter[], isKept: (meter: Meter) => boolean = () => true): Meter[] {
  const copies = all.map((meter) => ({ ...meter }));
  for (const meter of copies) if (ancestorsOf(meter, copies).includes(meter)) meter.parent = undefined;
  return copies.filter(isKept).map((meter) => {
    const above = ancestorsOf(meter, copies).find(isKept);
    return { ...meter, parent: above && { device: above.device, metric: above.metric } };
  });
}
