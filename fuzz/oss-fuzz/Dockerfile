FROM gcr.io/oss-fuzz-base/base-builder-rust
RUN git clone --depth 1 https://github.com/numax/numax numax
WORKDIR $SRC/numax
COPY build.sh $SRC/
