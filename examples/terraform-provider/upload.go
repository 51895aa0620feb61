package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"mime/multipart"
	"net/url"
	"os"
)

// upload holds the local files of a module.
type upload struct {
	component []byte
	files     []staticFile // in lexical order
}

type staticFile struct {
	path    string
	content []byte
}

// readUpload reads a component and, unless filesDir is empty, a directory of static files.
func readUpload(componentPath, filesDir string) (*upload, error) {
	component, err := os.ReadFile(componentPath)
	if err != nil {
		return nil, fmt.Errorf("component: %w", err)
	}
	u := &upload{component: component}
	if filesDir == "" {
		return u, nil
	}
	dir := os.DirFS(filesDir)
	err = fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		// A symbolic link could publish a file from outside the directory.
		if !entry.Type().IsRegular() {
			return fmt.Errorf("%s is not a regular file; replace it with a copy", path)
		}
		content, err := fs.ReadFile(dir, path)
		u.files = append(u.files, staticFile{path, content})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("files in %s: %w", filesDir, err)
	}
	return u, nil
}

func (u *upload) componentHash() string {
	return fmt.Sprintf("%x", sha256.Sum256(u.component))
}

// filesHash changes when a static file is added, removed, renamed or edited.
func (u *upload) filesHash() string {
	var listing []byte
	for _, file := range u.files {
		listing = fmt.Appendf(listing, "%x %q\n", sha256.Sum256(file.content), file.path)
	}
	return fmt.Sprintf("%x", sha256.Sum256(listing))
}

// encode builds the multipart body of PUT modules/{name} from the files and the text fields.
func (u *upload) encode(fields url.Values) (requestBody, error) {
	var buffer bytes.Buffer
	form := multipart.NewWriter(&buffer)
	for name, values := range fields {
		for _, value := range values {
			if err := form.WriteField(name, value); err != nil {
				return requestBody{}, err
			}
		}
	}
	if err := attach(form, "component", "component.wasm", u.component); err != nil {
		return requestBody{}, err
	}
	for _, file := range u.files {
		if err := attach(form, "files", file.path, file.content); err != nil {
			return requestBody{}, err
		}
	}
	err := form.Close()
	return requestBody{form.FormDataContentType(), buffer.Bytes()}, err
}

func attach(form *multipart.Writer, field, filename string, content []byte) error {
	part, err := form.CreateFormFile(field, filename)
	if err == nil {
		_, err = part.Write(content)
	}
	return err
}
