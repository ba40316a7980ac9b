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

// The product of bytes needs one unsigned factor, so the other takes both signs. Y2 holds words of 1.
#define CODES(offset, sum) \
	VMOVDQU    offset(SI), Y4; \
	VMOVDQU    offset(DI), Y5; \
	VPSIGNB    Y4, Y5, Y5;     \
	VPABSB     Y4, Y4;         \
	VPMADDUBSW Y5, Y4, Y4;     \
	VPMADDWD   Y2, Y4, Y4;     \
	VPADDD     Y4, sum, sum

// func codeKernel(a, b, later *byte, blocks int) int32
TEXT ·codeKernel(SB), NOSPLIT, $0-36
	MOVQ     a+0(FP), SI
	MOVQ     b+8(FP), DI
	MOVQ     later+16(FP), DX
	MOVQ     blocks+24(FP), CX
	CLEAR
	VPCMPEQW Y2, Y2, Y2
	VPSRLW   $15, Y2, Y2

block:
	CODES(0, Y0)
	CODES(32, Y1)
	PREFETCHT1   63(DX)
	ADDQ         $64, DX
	ADDQ         $64, SI
	ADDQ         $64, DI
	DECQ         CX
	JNZ          block
	VPADDD       Y1, Y0, Y0
	VEXTRACTI128 $1, Y0, X1
	VPADDD       X1, X0, X0
	VPSHUFD      $0x4e, X0, X1
	VPADDD       X1, X0, X0
	VPSHUFD      $0xb1, X0, X1
	VPADDD       X1, X0, X0
	VMOVD        X0, AX
	VZEROUPPER
	MOVL         AX, ret+32(FP)
	RET

// func prefetch(from unsafe.Pointer, size uintptr)
TEXT ·prefetch(SB), NOSPLIT, $0-16
	MOVQ from+0(FP), SI
	MOVQ size+8(FP), CX
	ADDQ SI, CX
	ANDQ $-64, SI
	JMP  test

line:
	PREFETCHT1 (SI)
	ADDQ       $64, SI

test:
	CMPQ SI, CX
	JLO  line
	RET
