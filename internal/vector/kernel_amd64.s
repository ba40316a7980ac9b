#include "textflag.h"

// Y0 to Y3 hold the 32 sums. SI and DI point at the next block, and CX counts the remaining ones.

#define CLEAR \
	VXORPS Y0, Y0, Y0; \
	VXORPS Y1, Y1, Y1; \
	VXORPS Y2, Y2, Y2; \
	VXORPS Y3, Y3, Y3

#define PRODUCT(offset, sum) \
	VMOVUPS offset(SI), Y4;     \
	VMULPS  offset(DI), Y4, Y4; \
	VADDPS  Y4, sum, sum

#define SQUARE(offset, sum) \
	VMOVUPS offset(SI), Y4;     \
	VSUBPS  offset(DI), Y4, Y4; \
	VMULPS  Y4, Y4, Y4;         \
	VADDPS  Y4, sum, sum

#define STORE \
	VMOVUPS Y0, (AX);   \
	VMOVUPS Y1, 32(AX); \
	VMOVUPS Y2, 64(AX); \
	VMOVUPS Y3, 96(AX); \
	VZEROUPPER

// func productKernel(s *sums, a, b *byte, blocks int)
TEXT ·productKernel(SB), NOSPLIT, $0-32
	MOVQ s+0(FP), AX
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DI
	MOVQ blocks+24(FP), CX
	CLEAR

block:
	PRODUCT(0, Y0)
	PRODUCT(32, Y1)
	PRODUCT(64, Y2)
	PRODUCT(96, Y3)
	ADDQ $128, SI
	ADDQ $128, DI
	DECQ CX
	JNZ  block
	STORE
	RET

// func squareKernel(s *sums, a, b *byte, blocks int)
TEXT ·squareKernel(SB), NOSPLIT, $0-32
	MOVQ s+0(FP), AX
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DI
	MOVQ blocks+24(FP), CX
	CLEAR

block:
	SQUARE(0, Y0)
	SQUARE(32, Y1)
	SQUARE(64, Y2)
	SQUARE(96, Y3)
	ADDQ $128, SI
	ADDQ $128, DI
	DECQ CX
	JNZ  block
	STORE
	RET
