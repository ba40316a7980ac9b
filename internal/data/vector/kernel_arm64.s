#include "textflag.h"

// V0 to V7 hold the 32 sums, V8 to V15 a block of a, and V16 to V23 a block of b.

// The assembler lacks these operations on four floats. Each computes Vd = Vn op Vm.
#define FADD4(d, n, m) WORD $(0x4E20D400 | ((m)<<16) | ((n)<<5) | (d))
#define FSUB4(d, n, m) WORD $(0x4EA0D400 | ((m)<<16) | ((n)<<5) | (d))
#define FMUL4(d, n, m) WORD $(0x6E20DC00 | ((m)<<16) | ((n)<<5) | (d))

#define PRODUCT(sum, x, y) FMUL4(x, x, y); FADD4(sum, sum, x)
#define SQUARE(sum, x, y) FSUB4(x, x, y); FMUL4(x, x, x); FADD4(sum, sum, x)

#define CLEAR \
	VEOR V0.B16, V0.B16, V0.B16; \
	VEOR V1.B16, V1.B16, V1.B16; \
	VEOR V2.B16, V2.B16, V2.B16; \
	VEOR V3.B16, V3.B16, V3.B16; \
	VEOR V4.B16, V4.B16, V4.B16; \
	VEOR V5.B16, V5.B16, V5.B16; \
	VEOR V6.B16, V6.B16, V6.B16; \
	VEOR V7.B16, V7.B16, V7.B16

#define LOAD \
	VLD1.P 64(R1), [V8.S4, V9.S4, V10.S4, V11.S4];   \
	VLD1.P 64(R1), [V12.S4, V13.S4, V14.S4, V15.S4]; \
	VLD1.P 64(R2), [V16.S4, V17.S4, V18.S4, V19.S4]; \
	VLD1.P 64(R2), [V20.S4, V21.S4, V22.S4, V23.S4]

#define STORE \
	VST1.P [V0.S4, V1.S4, V2.S4, V3.S4], 64(R0); \
	VST1   [V4.S4, V5.S4, V6.S4, V7.S4], (R0)

// func productKernel(s *sums, a, b *byte, blocks int)
TEXT ·productKernel(SB), NOSPLIT, $0-32
	MOVD s+0(FP), R0
	MOVD a+8(FP), R1
	MOVD b+16(FP), R2
	MOVD blocks+24(FP), R3
	CLEAR

block:
	LOAD
	PRODUCT(0, 8, 16)
	PRODUCT(1, 9, 17)
	PRODUCT(2, 10, 18)
	PRODUCT(3, 11, 19)
	PRODUCT(4, 12, 20)
	PRODUCT(5, 13, 21)
	PRODUCT(6, 14, 22)
	PRODUCT(7, 15, 23)
	SUBS $1, R3, R3
	BNE  block
	STORE
	RET

// func squareKernel(s *sums, a, b *byte, blocks int)
TEXT ·squareKernel(SB), NOSPLIT, $0-32
	MOVD s+0(FP), R0
	MOVD a+8(FP), R1
	MOVD b+16(FP), R2
	MOVD blocks+24(FP), R3
	CLEAR

block:
	LOAD
	SQUARE(0, 8, 16)
	SQUARE(1, 9, 17)
	SQUARE(2, 10, 18)
	SQUARE(3, 11, 19)
	SQUARE(4, 12, 20)
	SQUARE(5, 13, 21)
	SQUARE(6, 14, 22)
	SQUARE(7, 15, 23)
	SUBS $1, R3, R3
	BNE  block
	STORE
	RET

// These multiply the low and the high 8 bytes of Vn and Vm into the words of Vd, and add pairs of words to the sums in Vd.
#define SMULL(d, n, m) WORD $(0x0E20C000 | ((m)<<16) | ((n)<<5) | (d))
#define SMLAL2(d, n, m) WORD $(0x4E208000 | ((m)<<16) | ((n)<<5) | (d))
#define SADALP(d, n) WORD $(0x4E606800 | ((n)<<5) | (d))

#define CODES(sum, words, x, y) SMULL(words, x, y); SMLAL2(words, x, y); SADALP(sum, words)

// func codeKernel(a, b, later *byte, blocks int) int32
TEXT ·codeKernel(SB), NOSPLIT, $0-36
	MOVD a+0(FP), R1
	MOVD b+8(FP), R2
	MOVD later+16(FP), R4
	MOVD blocks+24(FP), R3
	CLEAR

block:
	VLD1.P 64(R1), [V8.B16, V9.B16, V10.B16, V11.B16]
	VLD1.P 64(R2), [V16.B16, V17.B16, V18.B16, V19.B16]
	CODES(0, 4, 8, 16)
	CODES(1, 5, 9, 17)
	CODES(2, 6, 10, 18)
	CODES(3, 7, 11, 19)
	PRFM   56(R4), PLDL1KEEP
	ADD    $64, R4
	SUBS   $1, R3, R3
	BNE    block
	VADD   V1.S4, V0.S4, V0.S4
	VADD   V3.S4, V2.S4, V2.S4
	VADD   V2.S4, V0.S4, V0.S4
	VADDV  V0.S4, V0
	VMOV   V0.S[0], R0
	MOVW   R0, ret+32(FP)
	RET

// func prefetch(from unsafe.Pointer, size uintptr)
TEXT ·prefetch(SB), NOSPLIT, $0-16
	MOVD from+0(FP), R1
	MOVD size+8(FP), R2
	ADD  R1, R2
	AND  $-64, R1
	B    test

line:
	PRFM (R1), PLDL1KEEP
	ADD  $64, R1

test:
	CMP R2, R1
	BLO line
	RET
