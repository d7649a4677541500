const PLACEHOLDER = /\{([^{}]+)\}/g;
const CAPTURE_NAME = /^[A-Za-z_]\w*$/;

/** The names in braces, in order. */
export function placeholdersOf(template: string): string[] {
  return Array.from(template.matchAll(PLACEHOLDER), ([, name]) => name as string);
}

export function fillTemplate(template: string, lookUp: (name: string) => string): string {
  return template.replace(PLACEHOLDER, (_, name: string) => lookUp(name));
}

/** Why a rule's topic pattern is invalid, if it is. */
export function patternFault(pattern: string): string | undefined {
  if (/^(\$|mesh\/v1\/)/.test(pattern)) return 'must not start with $ or mesh/v1/';
  const names = placeholdersOf(pattern);
  if (!names.every((name) => CAPTURE_NAME.test(name))) return 'a capture name has only letters, digits and underscores';
  if (new Set(names).size < names.length) return 'has two captures of the same name';
  const levels = pattern.split('/');
  for (const [at, level] of levels.entries()) {
    if (level === '+' || (level === '#' && at === levels.length - 1)) continue;
    if (/[+#]/.test(level)) return '+ must be a whole level, and # the last level';
    if (/[{}]/.test(level.replace(/\{\w+\}/, ''))) return 'a level may have one capture, written as {name}';
  }
  return undefined;
}

/** Compiles a valid pattern. Its captures become named groups. */
export function compilePattern(pattern: string): RegExp {
  const source = pattern
    .replace(/[.*?^$()|[\]\\]/g, '\\$&')
    .replaceAll('+', '[^/]*')
    .replace(/(\/?)#$/, '(?:$1.*)?');
  return new RegExp(`^${fillTemplate(source, (name) => `(?<${name}>[^/]+)`)}$`);
}

/** The non-empty levels of a matching topic that the pattern's `+` and `#` stand for. */
export function wildcardLevels(pattern: string, topic: string): string[] {
  const filters = pattern.split('/');
  return topic.split('/').filter((level, at) => level !== '' && /^[+#]$/.test(filters[at] ?? '#'));
}
