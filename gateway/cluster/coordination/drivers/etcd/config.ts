import { z } from 'zod';

export const etcdDriverSchema = z
  .strictObject({
    driver: z.literal('etcd').describe('Use an external etcd cluster.'),
    endpoints: z
      .array(z.url({ protocol: /^https?$/ }))
      .min(1)
      .describe('URLs of the etcd members, all http or all https.'),
    username: z.string().min(1).optional().describe('etcd username.'),
    password: z.string().optional().describe('etcd password.'),
    caFile: z.string().min(1).optional().describe('PEM file of the trusted CA.'),
    certFile: z.string().min(1).optional().describe('PEM file of the client certificate.'),
    keyFile: z.string().min(1).optional().describe('PEM file of the private key.'),
    prefix: z.string().min(1).default('lattice/').describe('Prefix of every key, for sharing a cluster.'),
  })
  .refine(({ username, password }) => (username === undefined) === (password === undefined), {
    message: 'username and password must be set together',
    path: ['password'],
  })
  .refine(({ certFile, keyFile }) => (certFile === undefined) === (keyFile === undefined), {
    message: 'certFile and keyFile must be set together',
    path: ['keyFile'],
  })
  .refine(({ certFile, caFile }) => certFile === undefined || caFile !== undefined, {
    message: 'certFile needs caFile',
    path: ['caFile'],
  })
  .refine(({ endpoints }) => new Set(endpoints.map((endpoint) => endpoint.split(':')[0])).size < 2, {
    message: 'endpoints must be all http or all https',
    path: ['endpoints'],
  });

export type EtcdDriverConfig = z.output<typeof etcdDriverSchema>;
