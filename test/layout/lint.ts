import { sourceImports } from './imports.ts';
import { layerViolation } from './layers.ts';

for (const edge of sourceImports()) {
  const violation = layerViolation(edge);
  if (violation === undefined) continue;
  console.error(`${edge.from} imports ${edge.to}, but ${violation} in test/layout/layers.ts`);
  process.exitCode = 1;
}
