export { MeshEffects } from './effects.ts';
export { Engine, type Saved } from './engine.ts';
export { RuleBook } from './rule-book.ts';
export { holdSafeStates } from './safe-states.ts';
export { AutomationService } from './service.ts';
export { Tap } from './tap.ts';
