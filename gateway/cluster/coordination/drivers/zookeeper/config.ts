import { z } from 'zod';
import { addressSchema } from '../../../../../core/net/host-port.ts';

export const zooKeeperDriverSchema = z
  .strictObject({
    driver: z.literal('zookeeper').describe('Use an external ZooKeeper ensemble.'),
    endpoints: z.array(addressSchema).min(1).describe("Each member's client host:port."),
    path: z
      .string()
      .max(200)
      .regex(/^(\/(?!\.\.?(\/|$))[\w.-]+)+$/, 'must be a path such as /lattice, of letters, digits, dots and dashes')
      .refine((path) => !/^\/zookeeper(\/|$)/.test(path), 'must be outside /zookeeper, which is reserved')
      .default('/lattice')
      .describe("The znode that holds this site's data; created if missing. Each site needs its own."),
    username: z
      .string()
      .regex(/^[^:]+$/, 'must not be empty or contain a colon')
      .optional()
      .describe("Digest username. With it, only this user can access the site's znodes."),
    password: z.string().min(1, 'must not be empty').optional().describe('Digest password.'),
  })
  .refine(({ username, password }) => (username === undefined) === (password === undefined), {
    message: 'username and password must be set together',
    path: ['password'],
  });

export type ZooKeeperDriverConfig = z.output<typeof zooKeeperDriverSchema>;
