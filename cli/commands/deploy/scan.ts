import { readFileSync } from 'node:fs';
import { type AnyNode, type Program, parse } from 'acorn';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { typeStripper } from '../../../core/device/apps/index.ts';

const withoutTypes = await typeStripper();

export interface Import {
  /** Undefined if it is computed at run time. */
  specifier: string | undefined;
  line: number;
  isRequire: boolean;
  /** It is within `try`, so the module may do without it. */
  isOptional: boolean;
  /** The exports that a static import needs. */
  names: string[];
}

export interface Scanned {
  /** Without types. */
  code: string;
  imports: Import[];
  /** Undefined if only running the module would show them. */
  exports: string[] | undefined;
  /** False if the default export is certainly not a device definition. */
  mayBeDefinition: boolean;
}

export const invalid = (message: string): LatticeError => new LatticeError('DEVICE_DEFINITION_INVALID', message);

/** Reads a module without running it. Throws DEVICE_DEFINITION_INVALID for a syntax error. */
export function scan(file: string): Scanned {
  const { body, code } = parsed(file);
  const imports: Import[] = [];
  const visit = (node: AnyNode, isOptional: boolean): void => {
    const isRequire = node.type === 'CallExpression' && nameOf(node.callee) === 'require';
    const source = isRequire ? node.arguments[0] : 'source' in node ? node.source : undefined;
    if (source)
      imports.push({
        specifier: textOf(source),
        line: node.loc?.start.line ?? 1,
        isRequire,
        isOptional,
        names: importedBy(node),
      });
    for (const child of Object.values(node).flat())
      if (typeof child?.type === 'string')
        visit(child, isOptional || (node.type === 'TryStatement' && child === node.block));
  };
  for (const node of body) visit(node, false);
  const isModule = body.some(({ type }) => /^(Import|Export)/.test(type));
  const listed = body.flatMap(exportedBy);
  const exports = isModule && !listed.includes(undefined) ? (listed as string[]) : undefined;
  const value = body.find((node) => node.type === 'ExportDefaultDeclaration')?.declaration;
  const hasDefault = isModule ? listed.includes('default') : code.includes('module.exports');
  return { code, imports, exports, mayBeDefinition: hasDefault && (value === undefined || mayBeDefinition(value)) };
}

function parsed(file: string): Program & { code: string } {
  const text = readFileSync(file, 'utf8');
  try {
    const code = /\.[cm]?ts$/.test(file) ? withoutTypes(text, file) : text;
    const as = (sourceType: 'module' | 'commonjs') => ({
      ...parse(code, { ecmaVersion: 'latest', sourceType, locations: true }),
      code,
    });
    try {
      return as('module');
    } catch (error) {
      if (!/\.(c?js|cts)$/.test(file) || /^(import|export) /m.test(code)) throw error;
      return as('commonjs');
    }
  } catch (error) {
    const line = (error as { loc?: { line: number } }).loc?.line;
    throw invalid(
      `${file}${line === undefined ? '' : `:${line}`}: ${messageOf(error).replace(/(\.| \(\d+:\d+\))?$/, '.')}`,
    );
  }
}

const nameOf = (node: AnyNode): string | undefined => (node.type === 'Identifier' ? node.name : textOf(node));

function textOf(node: AnyNode): string | undefined {
  if (node.type === 'TemplateLiteral' && node.expressions.length === 0)
    return node.quasis[0]?.value.cooked ?? undefined;
  return node.type === 'Literal' && typeof node.value === 'string' ? node.value : undefined;
}

function importedBy(node: AnyNode): string[] {
  if (node.type === 'ImportDeclaration' || node.type === 'ExportNamedDeclaration')
    return node.specifiers.flatMap(importedBy);
  if (node.type === 'ImportDefaultSpecifier') return ['default'];
  if (node.type === 'ImportSpecifier') return [String(nameOf(node.imported))];
  return node.type === 'ExportSpecifier' ? [String(nameOf(node.local))] : [];
}

/** Undefined stands for the names of `export *` or of a destructuring. */
function exportedBy(node: AnyNode): (string | undefined)[] {
  if (node.type === 'ExportDefaultDeclaration') return ['default'];
  if (node.type === 'ExportAllDeclaration') return [node.exported ? nameOf(node.exported) : undefined];
  if (node.type !== 'ExportNamedDeclaration') return [];
  const { declaration, specifiers } = node;
  if (!declaration) return specifiers.map(({ exported }) => nameOf(exported));
  return (declaration.type === 'VariableDeclaration' ? declaration.declarations : [declaration]).map(({ id }) =>
    nameOf(id),
  );
}

function mayBeDefinition(node: AnyNode): boolean {
  if (node.type === 'CallExpression' && nameOf(node.callee) === 'defineDevice')
    return node.arguments.some(mayBeDefinition);
  if (node.type !== 'ObjectExpression') return !/Function|Class|Literal|Array/.test(node.type);
  const keys = node.properties.map((one) => (one.type === 'Property' && !one.computed ? nameOf(one.key) : undefined));
  return keys.includes(undefined) || (keys.includes('metrics') && keys.includes('start'));
}
