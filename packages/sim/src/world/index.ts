// The entry point `@distrokv/sim/world`, for the tests of other packages. It loads no plans and no workloads.
export { type Machine, withFiles } from './machine.ts';
export { hostConfig } from './member-config.ts';
export { SECRET, SECRET_FILE, withPeerSecret } from './members-file.ts';
export { World } from './world.ts';
export { httpStatus } from './probes.ts';
