import type { InputRule } from './config.ts';

/** A rule's options other than topic and format, as the flags of `lattice input add`. */
export function ruleOptions({ device, metric, time, pick, rename, scale, offset, units }: InputRule): string {
  const single = { device: device === '{device}' ? undefined : device, metric, time, pick: pick?.join(',') };
  return [
    ...Object.entries(single).flatMap(([flag, value]) => (value === undefined ? [] : `--${flag} ${value}`)),
    ...Object.entries({ rename, scale, offset, unit: units }).flatMap(([flag, table]) =>
      Object.entries(table).map(([field, value]) => `--${flag} ${field}=${value}`),
    ),
  ].join(' ');
}
