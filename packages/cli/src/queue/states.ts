// The states of a job that is not done, in the order in which the commands show them.
export const STATES = ['waiting', 'delayed', 'running', 'dead'] as const;
