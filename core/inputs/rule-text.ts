import type { InputRule } from './config.ts';

/** A rule's options other than topic and format, as the flags of `lattice input add`. */
export function ruleOptions(rule: InputRule): string {
  const { device, metric, time, pick, rename, scale, offset, units, codec, proto, file, message, encoding, port } =
    rule;
  const sources = {
    codec: codec === undefined ? undefined : (file ?? 'codec.js'),
    proto: proto === undefined ? undefined : (file ?? 'schema.proto'),
  };
  const single = {
    ...sources,
    message,
    encoding,
    port,
    device: device === '{device}' ? undefined : device,
    metric,
    time,
    pick: pick?.join(','),
  };
  return [
    ...Object.entries(single).flatMap(([flag, value]) => (value === undefined ? [] : `--${flag} ${value}`)),
    ...Object.entries({ rename, scale, offset, unit: units }).flatMap(([flag, table]) =>
      Object.entries(table).map(([field, value]) => `--${flag} ${field}=${value}`),
    ),
  ].join(' ');
}
