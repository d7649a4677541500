import { stringify } from 'yaml';
import type { z } from 'zod';
import { hashPassword } from '../core/auth/index.ts';
import { parseConfig } from '../core/base/config/index.ts';
import { LatticeError, messageOf } from '../core/base/errors/index.ts';
import { type NodeSetup, partConfigs } from './plan.ts';
import type { Role } from './roles.ts';

const SCHEMAS: Record<Role, () => Promise<z.ZodType>> = {
  broker: async () => (await import('../broker/config/config.ts')).brokerConfigSchema,
  gateway: async () => (await import('../gateway/config.ts')).gatewayConfigSchema,
  store: async () => (await import('../store/config.ts')).storeConfigSchema,
  console: async () => (await import('../dashboards/console/config.ts')).consoleConfigSchema,
};

const PLACEHOLDER = 'a placeholder, never used';

/** Validates the settings of all of a node's roles, and reports every error at once. Throws CONFIG_INVALID. */
export async function checkSettings(setup: Omit<NodeSetup, 'secrets'>): Promise<void> {
  if (Object.keys(setup.settings.sections).length === 0) return;
  const operator = { username: 'operator', password: PLACEHOLDER, passwordHash: await hashPassword(PLACEHOLDER) };
  const configs = partConfigs({ ...setup, secrets: { siteKey: PLACEHOLDER, consoleToken: PLACEHOLDER, operator } });
  const errors: string[] = [];
  for (const [role, config] of Object.entries(configs)) {
    const schema = await SCHEMAS[role as Role]();
    try {
      parseConfig(stringify(config), schema, `${setup.settings.file}: ${role}`);
    } catch (error) {
      errors.push(messageOf(error));
    }
  }
  if (errors.length > 0) throw new LatticeError('CONFIG_INVALID', errors.join(''));
}
