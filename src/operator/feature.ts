import type { Steps } from './core/pass.ts';

/** All that the runner knows of a feature. */
export type Feature = Steps;
