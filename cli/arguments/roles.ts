import { InvalidArgumentError } from 'commander';
import { ROLES, type Role } from '../../server/roles.ts';

export function parseRoles(text: string): Role[] {
  const named = new Set(text.split(',').map((name) => name.trim()));
  const roles = ROLES.filter((role) => named.has(role));
  if (roles.length === named.size) return roles;
  throw new InvalidArgumentError(`It must be a comma-separated list of ${ROLES.join(', ')}.`);
}
