/* The roles that an owner assigns to meters. The web console imports this file too, so it must run in a browser. */

export const ROLES = ['grid', 'export', 'solar', 'charge', 'discharge', 'consumer', 'water', 'gas'] as const;
export type Role = (typeof ROLES)[number];
/** The roles that can have submeters. */
export const NESTING_ROLES: readonly string[] = ['consumer', 'water', 'gas'];
/** A meter can have a role only if its unit converts to one of the units listed for that role. */
export const ROLE_UNITS = {
  grid: ['kWh'],
  export: ['kWh'],
  solar: ['kWh'],
  charge: ['kWh'],
  discharge: ['kWh'],
  consumer: ['kWh'],
  water: ['L'],
  gas: ['m³', 'kWh'],
} as const;

export type MeterKey = { device: string; metric: string };
export interface Meter extends MeterKey {
  role: Role;
  /** The upstream meter, which has the same role and whose readings include this meter's consumption. */
  parent?: MeterKey | undefined;
  /** The local date on which the meter was taken out. Its silence from then on is zero, and no longer missing. */
  retired?: string | undefined;
}

export const meterId = ({ device, metric }: MeterKey): string => `${device}:${metric}`;

export const hasRoleIn = (all: readonly Meter[], device: string, metric: string): boolean =>
  all.some((meter) => meter.device === device && meter.metric === metric);

/** The units of power that a meter may have. */
export const KW_PER_UNIT: ReadonlyMap<string, number> = new Map(Object.entries({ W: 1e-3, kW: 1, MW: 1e3 }));

export function meterKeyOf(id: string): MeterKey {
  const [, device = id, metric = ''] = /^(.+?):(.+)$/.exec(id) ?? [];
  return { device, metric };
}

/** A meter's parent, grandparent and so on, nearest first. If the parents form a cycle, the list includes the meter itself. */
export function ancestorsOf(meter: Meter, all: readonly Meter[]): Meter[] {
  const found: Meter[] = [];
  for (let { parent } = meter; ;) {
    const next = all.find(({ device, metric }) => device === parent?.device && metric === parent.metric);
    if (next?.role !== meter.role || found.includes(next)) return found;
    found.push(next);
    parent = next.parent;
  }
}

/** Returns the meters that pass `isKept`, each with its nearest such ancestor as its parent. In a cycle, the first meter loses its parent. */
export function treeOf(all: readonly Meter[], isKept: (meter: Meter) => boolean = () => true): Meter[] {
  const copies = all.map((meter) => ({ ...meter }));
  for (const meter of copies) if (ancestorsOf(meter, copies).includes(meter)) meter.parent = undefined;
  return copies.filter(isKept).map((meter) => {
    const above = ancestorsOf(meter, copies).find(isKept);
    return { ...meter, parent: above && { device: above.device, metric: above.metric } };
  });
}
