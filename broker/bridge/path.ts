/**
 * MQTT 5 user property listing the brokers that a message has passed. A broker drops the message as a loop if the list includes
 * it or is too long.
 */
export const PATH_PROPERTY = 'lattice-path';

export const HOPS_MAX = 16;
const PATH_CHARS_MAX = 4_096;

type UserProperties = Record<string, string | string[]>;

export function formatPath(path: readonly string[]): UserProperties {
  return { [PATH_PROPERTY]: path.join(' ') };
}

export function parsePath(properties: UserProperties | undefined): string[] {
  const value = properties?.[PATH_PROPERTY];
  const text = (Array.isArray(value) ? value.join(' ') : (value ?? '')).slice(0, PATH_CHARS_MAX);
  return text.split(' ').filter((name) => name !== '');
}
