import { LatticeError } from '../../../base/errors/index.ts';
import { collectdFields, parseTimedValues, payloadText } from '../../../protocol/index.ts';
import type { Descriptor } from '../../descriptor.ts';
import { reportOf } from '../../fields.ts';

export const collectd: Descriptor<'collectd'> = {
  name: 'collectd',
  title: 'collectd',
  topics: [/^collectd\/(?<key>[^/]+)\/(?<plugin>[^/]+)\/(?<type>[^/-]+)(?:-(?<instance>[^/]*))?$/],
  decode({ key: device, captures: { plugin = '', type = '', instance = '' }, payload }) {
    const sample = parseTimedValues(payloadText(payload));
    if (sample === undefined) throw new LatticeError('READING_SCHEMA', "The payload is not collectd's TIME:VALUE.");
    return reportOf({ device, time: sample.time }, collectdFields({ plugin, type, instance }, sample.values));
  },
  publish: ['collectd/#'],
  subscribe: [],
  place: 'Add this to collectd.conf, and restart collectd',
  settings: ({ host, port, username, password, isTls }) => [
    `Hostname "${username}"`,
    'LoadPlugin mqtt',
    '<Plugin mqtt>',
    '  <Publish "lattice">',
    `    Host "${host}"`,
    `    Port ${port}`,
    `    User "${username}"`,
    `    Password "${password}"`,
    '    QoS 1',
    ...(isTls ? ['    CACert "/etc/collectd/ca.crt"'] : []),
    '  </Publish>',
    '</Plugin>',
  ],
};
