package vector

// Every arm64 processor has NEON.
const hasKernels = true
